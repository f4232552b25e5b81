// Uses the Go helper for `live testing`, as program.py does.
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

func TestProgram(t *testing.T) {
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
