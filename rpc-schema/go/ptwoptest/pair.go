package ptwoptest

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"ptwopdb/ptwop"
	"ptwopdb/ptwop/internal/pacing"
)

const syncRoundsMax = 100

// Pair is two devices that share a channel, and exchange data only in Sync. Of two writes that this
// process makes one after the other, the later one wins.
type Pair struct {
	A, B    *Daemon
	channel string
}

// StartPair starts two daemons. Device A creates the channel, and B may write to it. The types raft
// and sql are refused.
func StartPair(t testing.TB, channel ptwop.ChannelCreateParams) *Pair {
	t.Helper()
	if channel.Type == "raft" || channel.Type == "sql" {
		t.Fatalf("A %s channel cannot be written on two disconnected devices. Create it on one test daemon.", channel.Type)
	}
	ctx := context.Background()
	p := &Pair{A: StartDaemon(t), B: StartDaemon(t), channel: channel.Name}
	t.Cleanup(pacing.Add(p.A.Socket))
	t.Cleanup(pacing.Add(p.B.Socket))
	_, err := p.A.Channel.Create(ctx, channel)
	check(t, err)
	b, err := p.B.Identity.Show(ctx, ptwop.IdentityShowParams{})
	check(t, err)
	_, err = p.A.Channel.Grant(ctx, ptwop.ChannelGrantParams{Channel: p.channel, ID: b.ID, Role: "write"})
	check(t, err)
	p.Sync(t)
	return p
}

// Sync returns once both devices show all writes of both, and the resulting conflicts.
func (p *Pair) Sync(t testing.TB) {
	t.Helper()
	for range syncRoundsMax { // A merge can make a daemon write, as when it joins duplicate rows.
		if p.carry(t, p.A, p.B)+p.carry(t, p.B, p.A) == 0 {
			return
		}
	}
	t.Fatalf("The devices still differ after %d exchanges. Stop writing before you sync.", syncRoundsMax)
}

// carry returns the number of batches that the target lacked.
func (p *Pair) carry(t testing.TB, source, target *Daemon) int64 {
	t.Helper()
	ctx := context.Background()
	info, err := source.Channel.Info(ctx, ptwop.ChannelInfoParams{Channel: p.channel})
	check(t, err)
	if slices.Contains(info.Features, "tables") { // A query waits for the daemon's own writes.
		_, err = source.SQL.Query(ctx, ptwop.SQLQueryParams{Channel: p.channel, SQL: "SELECT 1", TimeoutMs: limit.Milliseconds()})
		check(t, err)
	}
	file := filepath.Join(filepath.Dir(source.Socket), "sync.car")
	_, err = source.Channel.Export(ctx, ptwop.ChannelExportParams{Channel: p.channel, To: file})
	check(t, err)
	imported, err := target.Channel.Import(ctx, ptwop.ChannelImportParams{From: file, Name: p.channel})
	check(t, err)
	return imported.Taken
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
