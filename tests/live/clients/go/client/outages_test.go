package client

import (
	"log"
	"strings"
	"testing"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

// logLines receives the lines of the default logger that contain `wanted`.
type logLines struct {
	wanted string
	lines  chan string
}

func (l logLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.wanted) {
		l.lines <- string(line)
	}
	return len(line), nil
}

func TestAMissingDaemonIsReportedOncePerOutage(t *testing.T) {
	d := Start(t)
	logged := logLines{d.Socket, make(chan string, 1000)}
	defer log.SetOutput(log.Writer())
	log.SetOutput(logged)
	for range 2 {
		d.Kill()
		ctx, results := Context(t), make(chan error)
		for range 3 {
			client := Connect(t, ptwop.Config{Socket: d.Socket, RetryFor: Patience})
			go func() { results <- Err(client.Channel.List(ctx, ptwop.ChannelListParams{})) }()
		}
		select {
		case line := <-logged.lines:
			Equal(t, strings.Contains(line, "Start ptwopd"), true)
		case <-ctx.Done():
			t.Fatal("nothing was logged")
		}
		d.Start()
		for range 3 {
			Check(<-results)
		}
		Equal(t, len(logged.lines), 0)
	}
}
