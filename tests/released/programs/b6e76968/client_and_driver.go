// Uses the Go client's values, errors and change feed, and the driver's migrations and transactions.
package main

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"time"

	"ptwopdb/ptwop"
	_ "ptwopdb/ptwop/sqldriver"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func same[T comparable](seen, expected T) {
	if seen != expected {
		log.Panicf("seen %v, expected %v", seen, expected)
	}
}

func useClient(ctx context.Context, client *ptwop.Client) {
	type note struct {
		Text string `json:"text"`
	}
	must(client.Channel.Create(ctx, ptwop.ChannelCreateParams{Name: "notes", Type: "kv"}))
	put := ptwop.KVPutParams{Channel: "notes", Key: "a", Value: note{"hello"}, IfVersion: ptwop.Ptr(int64(0))}
	must(client.KV.Put(ctx, put))
	_, err := client.KV.Put(ctx, put)
	same(errors.Is(err, ptwop.ErrOtherVersion), true)

	var read note
	same(ptwop.Decode(must(client.KV.Get(ctx, ptwop.KVGetParams{Channel: "notes", Key: "a"})).Value, &read), nil)
	same(read, note{"hello"})

	for event, err := range client.Changes(ctx, ptwop.Feed{Channel: "notes"}) {
		if !must(event, err).Reset {
			same(event.Key.(string), "a")
			return
		}
	}
	log.Panic("the feed has ended")
}

func useDriver(ctx context.Context, client *ptwop.Client) {
	must(client.Channel.Create(ctx, ptwop.ChannelCreateParams{Name: "shop", Type: "tables", Schema: "own"}))
	migration := must(sql.Open("ptwop", "shop?migration=true"))
	must(migration.Exec("CREATE TABLE sale(id INTEGER PRIMARY KEY, item TEXT UNIQUE, sold DATETIME); PRAGMA user_version = 1"))
	same(migration.Close(), nil)

	db := must(sql.Open("ptwop", "shop?busy_timeout=30s"))
	defer db.Close()
	noon := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	tx := must(db.BeginTx(ctx, nil))
	id := must(must(tx.Exec("INSERT INTO sale(item, sold) VALUES (?, ?)", "tea", noon)).LastInsertId())
	same(tx.Commit(), nil)

	var sold time.Time
	same(db.QueryRow("SELECT sold FROM sale WHERE id = :id", sql.Named("id", id)).Scan(&sold), nil)
	same(sold.Equal(noon), true)

	var refusal *ptwop.Error
	_, err := db.Exec("INSERT INTO sale(item) VALUES ('tea')")
	same(errors.As(err, &refusal), true)
	same[any](refusal.Data["constraint"], "unique")
}

func main() {
	client := ptwop.New(ptwop.Config{})
	defer client.Close()
	useClient(context.Background(), client)
	useDriver(context.Background(), client)
}
