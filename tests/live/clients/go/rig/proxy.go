package rig

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"testing"

	"ptwopdb/ptwop"
)

// Request is what a Step sees of a call.
type Request struct {
	ID     int64
	Method string
	Params map[string]any
}

// A Step handles one request. It returns the response, or nil to close the connection.
type Step func(request Request, forward func() []byte) []byte

func Forward(_ Request, forward func() []byte) []byte { return forward() }
func LoseRequest(Request, func() []byte) []byte       { return nil }

func LoseResponse(_ Request, forward func() []byte) []byte {
	forward()
	return nil
}

// Refuse responds with an error, as if from the daemon.
func Refuse(kind ptwop.Kind, retryable bool) Step {
	return func(request Request, _ func() []byte) []byte {
		const format = `{"id":%d,"error":{"code":1,"message":"Scripted.","data":{"kind":%q,"retryable":%t}}}` + "\n"
		return fmt.Appendf(nil, format, request.ID, kind, retryable)
	}
}

// Proxy passes requests on to a daemon, except those for which a test has scripted a step.
type Proxy struct {
	Socket string
	mutex  sync.Mutex
	script map[string][]Step
	calls  map[string]int
}

func NewProxy(t *testing.T, d *Daemon) *Proxy {
	p := &Proxy{Socket: shortFolder(t) + "/proxy.sock", script: map[string][]Step{}, calls: map[string]int{}}
	listener := Must(net.Listen("unix", p.Socket))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, d.Socket)
		}
	}()
	return p
}

// Script sets the steps for the next calls of a method.
func (p *Proxy) Script(method string, steps ...Step) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.script[method] = steps
}

func (p *Proxy) Calls(method string) int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.calls[method]
}

func (p *Proxy) next(method string) Step {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.calls[method]++
	steps := p.script[method]
	if len(steps) == 0 {
		return Forward
	}
	p.script[method] = steps[1:]
	return steps[0]
}

func (p *Proxy) serve(client net.Conn, socket string) {
	defer client.Close()
	daemon, err := net.Dial("unix", socket)
	if err != nil {
		return
	}
	defer daemon.Close()
	requests, responses := bufio.NewReader(client), bufio.NewReader(daemon)
	for {
		line, err := requests.ReadBytes('\n')
		if err != nil {
			return
		}
		var request Request
		Check(json.Unmarshal(line, &request))
		response := p.next(request.Method)(request, func() []byte {
			daemon.Write(line)
			response, _ := responses.ReadBytes('\n')
			return response
		})
		if len(response) == 0 {
			return
		}
		client.Write(response)
	}
}
