// Uses the Go helper for `live testing_helpers`, as program.py does.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"ptwopdb/ptwop"
	"ptwopdb/ptwop/ptwoptest"
	_ "ptwopdb/ptwop/sqldriver"
)

const tags = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) INSERT INTO tag(name) SELECT i FROM n"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func usePair(t *testing.T) {
	pair := ptwoptest.StartPair(t, ptwop.ChannelCreateParams{Name: "shop", Type: os.Getenv("TYPE"), Schema: "own"})
	devices, databases := []*ptwoptest.Daemon{pair.A, pair.B}, []*sql.DB{}
	for _, device := range devices {
		db := must(sql.Open("ptwop", device.DSN("shop")+"&busy_timeout=1m"))
		defer db.Close()
		must(db.Exec("CREATE TABLE tag(id INTEGER PRIMARY KEY, name UNIQUE); " + tags))
		databases = append(databases, db)
	}
	pair.Sync(t)
	var ids [2]string
	var clocks [2][]string
	for i, db := range databases {
		var count int
		row := db.QueryRow("SELECT count(*), group_concat(id) FROM (SELECT id FROM tag ORDER BY id)")
		if err := row.Scan(&count, &ids[i]); err != nil || count != 50 {
			t.Fatal(count, err)
		}
		clocks[i] = must(devices[i].Channel.Clock(context.Background(), ptwop.ChannelClockParams{Channel: "shop"})).At
		slices.Sort(clocks[i])
	}
	if ids[0] != ids[1] || !slices.Equal(clocks[0], clocks[1]) {
		t.Fatal(ids, clocks)
	}
}

func checkOrder(t *testing.T) {
	const rounds = 100
	ctx, kind := context.Background(), ptwop.ChannelCreateParams{Name: "c", Type: os.Getenv("TYPE")}
	pair := ptwoptest.StartPair(t, kind)
	devices := []*ptwoptest.Daemon{pair.A, pair.B}
	write := func(device, n int, value string) {
		must(devices[device].KV.Put(ctx, ptwop.KVPutParams{Channel: "c", Key: fmt.Sprint(n), Value: value}))
	}
	read := func(n int) any {
		return must(pair.A.KV.Get(ctx, ptwop.KVGetParams{Channel: "c", Key: fmt.Sprint(n)})).Value
	}
	if kind.Type == "tables" {
		var databases [2]*sql.DB
		for i, device := range devices {
			databases[i] = must(sql.Open("ptwop", device.DSN("c")))
			defer databases[i].Close()
		}
		must(databases[0].Exec("CREATE TABLE t(id INTEGER PRIMARY KEY, value)"))
		pair.Sync(t)
		write = func(device, n int, value string) {
			must(databases[device].Exec("REPLACE INTO t VALUES (?, ?)", n, value))
		}
		read = func(n int) (value any) {
			must(0, databases[0].QueryRow("SELECT value FROM t WHERE id = ?", n).Scan(&value))
			return value
		}
	}
	for n := range rounds {
		for _, value := range []string{"a", "b", "c"} {
			write(n%2, n, value)
		}
		write(1-n%2, n, "last")
	}
	pair.Sync(t)
	for n := range rounds {
		if value := read(n); value != "last" {
			t.Errorf("%v won in round %d", value, n)
		}
	}
}

func TestProgram(t *testing.T) {
	if os.Getenv("SCENARIO") == "order" {
		checkOrder(t)
		return
	}
	if os.Getenv("SCENARIO") == "pair" {
		t.Run("pair", usePair)
		if left := must(os.ReadDir(os.Getenv("TMPDIR"))); len(left) > 0 {
			t.Fatal(left)
		}
		return
	}
	daemon := ptwoptest.StartDaemon(t)
	if channels := must(daemon.Channel.List(context.Background(), ptwop.ChannelListParams{})).Channels; len(channels) > 0 {
		t.Fatal(channels)
	}
	fmt.Println(daemon.Socket)
	if string(must(io.ReadAll(os.Stdin))) != "pass\n" {
		t.Fatal("told to fail")
	}
}
