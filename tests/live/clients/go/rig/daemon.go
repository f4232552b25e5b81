// Package rig starts daemons for the tests, and puts a faulty proxy in front of them.
package rig

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"testing"
	"time"

	"ptwopdb/ptwop"
	_ "ptwopdb/ptwop/sqldriver"
)

// Patience bounds every wait, so that a failing test ends.
const Patience = 2 * time.Minute

// Daemon is the program $PTWOPD, without Kubo.
type Daemon struct {
	*ptwop.Client
	Socket  string
	t       *testing.T
	folder  string
	process *exec.Cmd
}

// Start returns a daemon that has a channel of each given type, named after the type.
func Start(t *testing.T, types ...string) *Daemon {
	folder := shortFolder(t)
	d := &Daemon{Socket: folder + "/rpc.sock", t: t, folder: folder}
	d.Client = Connect(t, ptwop.Config{Socket: d.Socket, RetryFor: Patience})
	d.Start()
	t.Cleanup(d.Kill)
	for _, kind := range types {
		Must(d.Channel.Create(Context(t), ptwop.ChannelCreateParams{Name: kind, Type: kind}))
	}
	return d
}

// Start returns once the daemon is ready.
func (d *Daemon) Start() {
	d.process = exec.Command(os.Getenv("PTWOPD"), "--data", d.folder+"/data", "--socket", d.Socket, "--kubo", "none")
	d.process.Env = []string{"XDG_CONFIG_HOME=" + d.folder, "IPFS_PATH=" + d.folder + "/no-kubo"}
	d.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	Check(d.process.Start())
	Must(d.Channel.List(Context(d.t), ptwop.ChannelListParams{}))
}

func (d *Daemon) Kill() {
	d.process.Process.Kill()
	d.process.Wait()
}

func (d *Daemon) Restart() {
	d.Kill()
	d.Start()
}

// shortFolder is for sockets, whose path may have only 107 bytes.
func shortFolder(t *testing.T) string {
	folder := Must(os.MkdirTemp("", "ptwop-"))
	t.Cleanup(func() { os.RemoveAll(folder) })
	return folder
}

func Connect(t *testing.T, config ptwop.Config) *ptwop.Client {
	client := ptwop.New(config)
	t.Cleanup(func() { client.Close() })
	return client
}

func Open(t *testing.T, name string) *sql.DB {
	db := Must(sql.Open("ptwop", name))
	t.Cleanup(func() { db.Close() })
	return db
}

func Context(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	return ctx
}

// Slow leaves a test out of the short form.
func Slow(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
}

func Check(err error) {
	if err != nil {
		panic(err)
	}
}

func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// Err drops a call's result.
func Err[T any](_ T, err error) error { return err }

func Equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %#v, want %#v", got, want)
	}
}

func Is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

// Fails checks that err is an error that promises that nothing was written.
func Fails(t *testing.T, err error) {
	t.Helper()
	if err == nil || errors.Is(err, ptwop.ErrOutcomeUnknown) {
		t.Fatalf("got the error %v, want one with a known outcome", err)
	}
}
