package client

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

var add = ptwop.CountAddParams{Channel: "count"}

func count(t *testing.T, d *Daemon) int64 {
	return Must(d.Count.Get(Context(t), ptwop.CountGetParams{Channel: "count"})).Value
}

func behindProxy(t *testing.T, types ...string) (*Daemon, *Proxy, *ptwop.Client) {
	d := Start(t, types...)
	proxy := NewProxy(t, d)
	return d, proxy, Connect(t, ptwop.Config{Socket: proxy.Socket, RetryFor: Patience})
}

func TestErrors(t *testing.T) {
	d := Start(t)
	var refusal *ptwop.Error
	Equal(t, errors.As(Err(d.Count.Add(Context(t), add)), &refusal), true)
	Equal(t, []any{refusal.Code, refusal.Kind, refusal.Retryable}, []any{101, ptwop.ErrNoChannel, false})
	Is(t, d.Call(Context(t), "no.such", nil, nil), ptwop.ErrMethodNotFound)

	err := Err(Connect(t, ptwop.Config{Socket: d.Socket + ".missing", RetryFor: -1}).Count.Add(Context(t), add))
	Is(t, err, ptwop.ErrNoResponse)
	Fails(t, err)
}

func TestSocketFromTheEnvironment(t *testing.T) {
	t.Setenv("PTWOP_SOCKET", Start(t, "count").Socket)
	Equal(t, *Must(Connect(t, ptwop.Config{}).Count.Add(Context(t), add)).Value, 1)
}

func TestARetriedWriteIsAppliedOnce(t *testing.T) {
	d, proxy, client := behindProxy(t, "count")
	proxy.Script("count.add", LoseRequest, LoseResponse, Refuse(ptwop.ErrStarting, true), Refuse(ptwop.ErrOutcomeUnknown, true),
		Refuse(ptwop.ErrNoMajority, true))
	Equal(t, *Must(client.Count.Add(Context(t), add)).Value, 1)
	Equal(t, count(t, d), 1)
	Equal(t, proxy.Calls("count.add"), 6)
}

func TestAWriteWithoutAKeyIsNotRepeated(t *testing.T) {
	_, proxy, client := behindProxy(t, "kv")
	proxy.Script("kv.del", LoseResponse)
	Is(t, Err(client.KV.Del(Context(t), ptwop.KVDelParams{Channel: "kv", Key: "k"})), ptwop.ErrOutcomeUnknown)
	Equal(t, proxy.Calls("kv.del"), 1)
	proxy.Script("kv.list", LoseResponse)
	Must(client.KV.List(Context(t), ptwop.KVListParams{Channel: "kv"}))
}

func TestALaterRefusalDoesNotHideAnEarlierAttempt(t *testing.T) {
	d, proxy, client := behindProxy(t, "count")
	proxy.Script("count.add", LoseResponse, Refuse(ptwop.ErrNotPermitted, false))
	err := Err(client.Count.Add(Context(t), add))
	var unknown *ptwop.OutcomeUnknownError
	Equal(t, errors.As(err, &unknown), true)
	Equal(t, errors.Is(err, ptwop.ErrNotPermitted), false)
	Must(client.Count.Add(Context(t), ptwop.CountAddParams{Channel: "count", Request: unknown.Request}))
	Equal(t, count(t, d), 1)

	proxy.Script("count.add", Refuse(ptwop.ErrNoMajority, true))
	Is(t, Err(client.Count.Add(Context(t), add)), ptwop.ErrNoMajority)
}

func TestTheResponseToAnotherCallIsNotAccepted(t *testing.T) {
	_, proxy, client := behindProxy(t, "count")
	respond := func(line string) Step { return func(Request, func() []byte) []byte { return []byte(line + "\n") } }
	proxy.Script("count.add", respond(`{"id":0,"result":{"value":7}}`), respond("<html>"), respond("null"))
	Equal(t, *Must(client.Count.Add(Context(t), add)).Value, 1)
}

func TestIdleConnectionsFromBeforeARestart(t *testing.T) {
	d := Start(t, "kv")
	client := Connect(t, ptwop.Config{Socket: d.Socket, RetryFor: -1})
	Must(client.KV.Put(Context(t), ptwop.KVPutParams{Channel: "kv", Key: "k"}))
	d.Restart()
	Must(client.KV.Del(Context(t), ptwop.KVDelParams{Channel: "kv", Key: "k"}))
}

func TestContexts(t *testing.T) {
	d, proxy, client := behindProxy(t, "count")
	ctx, cancel := context.WithCancel(Context(t))
	returned := make(chan struct{})
	proxy.Script("count.add", func(_ Request, forward func() []byte) []byte {
		response := forward()
		cancel()
		<-returned
		return response
	})
	err := Err(client.Count.Add(ctx, add))
	close(returned)
	Is(t, err, context.Canceled)
	Is(t, err, ptwop.ErrOutcomeUnknown)

	err = Err(client.Count.Add(ctx, add))
	Is(t, err, context.Canceled)
	Fails(t, err)
	Equal(t, *Must(client.Count.Add(Context(t), add)).Value, 2)

	d.Kill()
	ctx, cancel = context.WithTimeout(Context(t), 50*time.Millisecond)
	defer cancel()
	Is(t, Err(d.Count.Get(ctx, ptwop.CountGetParams{Channel: "count"})), context.DeadlineExceeded)
	d.Close()
	Is(t, Err(d.Count.Add(Context(t), add)), net.ErrClosed)
}

func TestMoreGoroutinesThanConnectionsThroughARestart(t *testing.T) {
	Slow(t)
	d := Start(t, "count")
	const goroutines = 1000
	var all sync.WaitGroup
	first := make(chan struct{}, goroutines)
	for range goroutines {
		all.Go(func() {
			Must(d.Count.Add(Context(t), add))
			first <- struct{}{}
			Must(d.Count.Add(Context(t), add))
		})
	}
	<-first
	d.Restart()
	all.Wait()
	Equal(t, count(t, d), 2*goroutines)
}

func TestWaitersDoNotKeepALockFromBeingReleased(t *testing.T) {
	Slow(t)
	d, ctx := Start(t, "raft"), Context(t)
	var all sync.WaitGroup
	for range 100 {
		all.Go(func() {
			lock := Must(d.Raft.Lock(ctx, ptwop.RaftLockParams{Channel: "raft", Name: "l", TTLMs: 600_000, WaitMs: Patience.Milliseconds()}))
			Must(d.Raft.Unlock(ctx, ptwop.RaftUnlockParams{Channel: "raft", Name: "l", Token: lock.Token}))
		})
	}
	all.Wait()
	Equal(t, len(Must(d.Raft.Locks(ctx, ptwop.RaftLocksParams{Channel: "raft"})).Entries), 0)
}

func TestAnEphemeralDocumentLastsUntilClose(t *testing.T) {
	d, ctx := Start(t, "doc"), Context(t)
	client := Connect(t, ptwop.Config{Socket: d.Socket})
	Must(client.Doc.Put(ctx, ptwop.DocPutParams{Channel: "doc", ID: "me", Held: true}))
	at := Must(d.Channel.Changes(ctx, ptwop.ChannelChangesParams{Channel: "doc"})).At
	// This closes the call's connection, which must be another.
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	Is(t, Err(client.Channel.Changes(brief, ptwop.ChannelChangesParams{Channel: "doc", Since: at, WaitMs: 60_000})), context.DeadlineExceeded)
	Equal(t, len(Must(d.Channel.Changes(ctx, ptwop.ChannelChangesParams{Channel: "doc", Since: at, WaitMs: 200})).Changes), 0)
	client.Close()
	for event, err := range d.Changes(ctx, ptwop.Feed{Channel: "doc", Since: at}) {
		Check(err)
		Equal(t, []any{event.Key, event.ID, event.Deleted}, []any{"me", "me", true})
		break
	}
}
