package ptwop

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
)

const idleMax = 16

// socket pools connections to the daemon's unix socket. A call has a connection to itself, and
// cancelling the call closes that connection, which ends the daemon's wait or query.
type socket struct {
	address string // Names the daemon in messages. It never changes.

	mutex  sync.Mutex
	paths  []string
	idle   map[bool][]*connection // By whether they are for ephemeral documents; oldest first.
	closed bool
}

type connection struct {
	net.Conn
	lines *bufio.Reader
}

func newSocket(path string) *socket {
	s := &socket{paths: []string{cmp.Or(path, os.Getenv("PTWOP_SOCKET"))}, idle: map[bool][]*connection{}}
	if s.paths[0] == "" { // The order in which ptwopctl tries them.
		run := cmp.Or(os.Getenv("XDG_RUNTIME_DIR"), fmt.Sprint("/run/user/", os.Getuid()))
		state := cmp.Or(os.Getenv("XDG_STATE_HOME"), os.Getenv("HOME")+"/.local/state")
		s.paths = []string{run + "/ptwop/rpc.sock", "/run/ptwop/rpc.sock", state + "/ptwop/rpc.sock", "/var/lib/ptwop/rpc.sock"}
	}
	s.address = strings.Join(s.paths, " or ")
	return s
}

// exchange returns the response, or an error and whether the daemon may have received the request.
func (s *socket) exchange(ctx context.Context, r *request) (*response, bool, error) {
	// An idle connection may be from before a restart. Writing to it then fails.
	for conn := s.take(r.lane); conn != nil; conn = s.take(r.lane) {
		if reply, sent, err := s.exchangeOn(ctx, conn, r); err == nil || sent || ctx.Err() != nil {
			return reply, sent, err
		}
	}
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, false, err
	}
	return s.exchangeOn(ctx, conn, r)
}

// exchangeOn closes conn, or makes it idle.
func (s *socket) exchangeOn(ctx context.Context, conn *connection, r *request) (reply *response, sent bool, err error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	written, _ := conn.Write(r.line)
	// Read even if the write has failed: a daemon that refuses a request says why before it closes.
	line, err := conn.lines.ReadBytes('\n')
	if err == nil {
		reply, err = r.parse(line)
	}
	if stop() && err == nil && reply.hasID {
		s.put(r.lane, conn)
	} else {
		conn.Close()
	}
	return reply, written > 0, err
}

func (s *socket) dial(ctx context.Context) (*connection, error) {
	s.mutex.Lock()
	paths := s.paths
	s.mutex.Unlock()
	var failures []error
	for _, path := range paths {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		// Keep to this path, so that the client does not switch to another daemon during a restart.
		s.mutex.Lock()
		s.paths = []string{path}
		s.mutex.Unlock()
		return &connection{conn, bufio.NewReader(conn)}, nil
	}
	return nil, errors.Join(failures...)
}

func (s *socket) take(l lane) *connection {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	idle := s.idle[l == laneHeld]
	if len(idle) == 0 {
		return nil
	}
	s.idle[l == laneHeld] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

func (s *socket) put(l lane, conn *connection) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	idle := append(s.idle[l == laneHeld], conn)
	if s.closed || len(idle) > idleMax {
		idle[0].Close()
		idle = idle[1:]
	}
	s.idle[l == laneHeld] = idle
}

func (s *socket) close() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.closed = true
	for _, idle := range s.idle {
		for _, conn := range idle {
			conn.Close()
		}
	}
	clear(s.idle)
}
