// Package ptwoptest starts temporary daemons for a program's tests. They need neither Kubo nor a
// network, and end with the test. Its functions call t.Fatal if they fail.
package ptwoptest

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"ptwopdb/ptwop"
)

const (
	limit          = time.Minute // For a daemon to start, and to update its tables.
	socketBytesMax = 107
)

// Runs the daemon $1 in the folder $2 until standard input has a line or ends, as it does if the
// test is killed. Then prints the end of the log, and deletes the folder. The Python and Node
// clients have the same script.
const supervisor = `
exec 3<&0
TMPDIR=$2 "$1" --config /dev/null --kubo none --data "$2/data" --socket "$2/rpc.sock" >"$2/log" 2>&1 3<&- &
daemon=$!
trap '' HUP INT TERM
{ read -r _ <&3; kill -KILL $daemon; } &
wait $daemon
status=$?
kill -KILL $!
wait
tail -c 4000 "$2/log"
rm -rf "$2"
exit $status
`

// Daemon is a client of a temporary daemon.
type Daemon struct {
	*ptwop.Client
	Socket string // The path of the daemon's socket, for other clients.
	input  io.Closer
	ended  chan struct{}
}

// StartDaemon starts an empty daemon: the program $PTWOPD, or else ptwopd on the PATH.
func StartDaemon(t testing.TB) *Daemon {
	t.Helper()
	name := cmp.Or(os.Getenv("PTWOPD"), "ptwopd")
	program, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("The program %s was not found. Put ptwopd on the PATH, or set PTWOPD to its path.", name)
	}
	folder, err := makeFolder()
	if err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	command := exec.Command("/bin/sh", "-c", supervisor, "ptwop-test", program, folder)
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	command.Stdout = &log
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // It must outlive a signal to the test's process group.
	input, err := command.StdinPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		os.Remove(folder)
		t.Fatal(err)
	}
	d := &Daemon{Socket: folder + "/rpc.sock", input: input, ended: make(chan struct{})}
	d.Client = ptwop.New(ptwop.Config{Socket: d.Socket})
	t.Cleanup(func() { d.Close() })
	go func() {
		command.Wait()
		close(d.ended)
	}()

	for timeout := time.After(limit); !d.isReady(); {
		select {
		case <-d.ended:
			t.Fatalf("%s exited with code %d while starting. Its log:\n%s", program, command.ProcessState.ExitCode(), &log)
		case <-timeout:
			d.Close()
			t.Fatalf("%s was not ready after %.0f s. Its log:\n%s", program, limit.Seconds(), &log)
		case <-time.After(10 * time.Millisecond):
		}
	}
	return d
}

// DSN returns the data source name of a channel, for package sqldriver. Append options with "&".
func (d *Daemon) DSN(channel string) string {
	return url.PathEscape(channel) + "?socket=" + url.QueryEscape(d.Socket)
}

// Close stops the daemon and deletes its data. The end of the test does so too.
func (d *Daemon) Close() error {
	err := d.Client.Close()
	d.input.Close()
	<-d.ended
	return err
}

func (d *Daemon) isReady() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	probe := ptwop.New(ptwop.Config{Socket: d.Socket, RetryFor: -1})
	defer probe.Close()
	result, err := probe.System.Ready(ctx, ptwop.SystemReadyParams{})
	return err == nil && result.Ready
}

// makeFolder does not use t.TempDir, whose paths can be too long for a socket.
func makeFolder() (string, error) {
	parent, err := filepath.Abs(os.TempDir())
	if err != nil || len(parent+"/ptwop-test-0123456789/rpc.sock") > socketBytesMax {
		parent = "/tmp"
	}
	return os.MkdirTemp(parent, "ptwop-test-")
}
