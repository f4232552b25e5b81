package client

import (
	"context"
	"fmt"
	"iter"
	"net"
	"testing"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

func put(t *testing.T, d *Daemon, keys ...string) {
	var ops []ptwop.KVOp
	for _, key := range keys {
		ops = append(ops, ptwop.KVOp{Put: &ptwop.KVOpPut{Key: key, Value: []byte(key)}})
	}
	Must(d.KV.Batch(Context(t), ptwop.KVBatchParams{Channel: "kv", Ops: ops}))
}

func TestAFeedResumesFromAnyPosition(t *testing.T) {
	d := Start(t, "kv")
	var keys []string
	for i := range 250 {
		keys = append(keys, fmt.Sprintf("a%03d", i))
	}
	put(t, d, append(keys, "other")...)
	for _, stopAfter := range []int{1, 50, 101, 102, 251} {
		feed, copied, handled := ptwop.Feed{Channel: "kv", Prefix: "a", UntilCaughtUp: true}, map[any]any{"stale": nil}, 0
		for range 2 {
			for event, err := range d.Changes(Context(t), feed) {
				Check(err)
				if event.Reset {
					clear(copied)
				} else {
					copied[event.Key] = event.Value
				}
				feed.Since = event.Position
				if handled++; handled == stopAfter {
					break
				}
			}
		}
		Equal(t, len(copied), len(keys))
		Equal[any](t, copied["a249"], []byte("a249"))
		Equal(t, handled <= 1+len(keys)+100, true) // At most one page is repeated.
	}
}

func TestAFeedOutlastsAnOutage(t *testing.T) {
	d := Start(t, "kv")
	proxy := NewProxy(t, d)
	client := Connect(t, ptwop.Config{Socket: proxy.Socket, RetryFor: -1})
	put(t, d, "before")
	proxy.Script("channel.changes", Forward, func(Request, func() []byte) []byte {
		d.Restart()
		put(t, d, "after")
		return nil
	}, Refuse(ptwop.ErrOverloaded, true), LoseResponse)
	next, stop := iter.Pull2(client.Changes(Context(t), ptwop.Feed{Channel: "kv", Since: "now"}))
	defer stop()
	event, err, _ := next()
	Check(err)
	Equal(t, []any{event.Reset, event.Key}, []any{false, "after"})

	proxy.Script("channel.changes", func(Request, func() []byte) []byte {
		client.Close()
		return nil
	})
	_, err, _ = next()
	Is(t, err, net.ErrClosed)
}

func TestAFeedEndsWithAnError(t *testing.T) {
	d := Start(t, "kv")
	ctx, cancel := context.WithCancel(Context(t))
	defer cancel()
	var errs []error
	for _, channel := range []string{"missing", "kv"} {
		for event, err := range d.Changes(ctx, ptwop.Feed{Channel: channel}) {
			if event.Reset {
				cancel()
			} else {
				errs = append(errs, err)
			}
		}
	}
	Equal(t, len(errs), 2)
	Is(t, errs[0], ptwop.ErrNoChannel)
	Is(t, errs[1], context.Canceled)
}
