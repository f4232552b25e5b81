// The load generator for replicated stores. It runs one round against one server and prints the
// result as a JSON object. Every system gets the same keys, values and closed loop: each client is
// a goroutine that sends its next request when it has the response to the last one.
//
//	load -system ptwop|etcd|dqlite -address ADDRESS -op put|get|insert [-clients N] [-count N] ...
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A client performs one operation and waits for its result: `put` and `insert` store the value, and
// `get` fails unless it reads that value.
type client func(ctx context.Context, key, value string) error

// A driver returns one client for each of options.clients. Their connections are established, and
// stay open until the process ends.
type driver func(ctx context.Context, options options) ([]client, error)

// Each driver's file adds its entry.
var drivers = map[string]driver{}

type options struct {
	address, channel, op string
	setup                string
	clients, connections int
	count, keys          int
	valueBytes           int
}

type result struct {
	PerSecond float64 `json:"per_s"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
}

const (
	insertSQL = "INSERT INTO t(key, value) VALUES (?, ?)"
	timeout   = 2 * time.Minute // for the whole round
)

// valueOf returns text that depends only on the key's number, and is random to defeat compression.
func valueOf(number, size int) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	random := rand.NewPCG(uint64(number), 0)
	value := make([]byte, size)
	for i := range value {
		value[i] = letters[random.Uint64()%uint64(len(letters))]
	}
	return string(value)
}

// measure shares options.count requests among the clients. The first error ends the process.
func measure(ctx context.Context, clients []client, options options) result {
	latencies := make([]time.Duration, options.count)
	var taken atomic.Int64
	var running sync.WaitGroup
	started := time.Now()
	for _, perform := range clients {
		running.Go(func() {
			for i := int(taken.Add(1)) - 1; i < options.count; i = int(taken.Add(1)) - 1 {
				number := i
				if options.keys > 0 {
					number = rand.IntN(options.keys)
				}
				key, value := fmt.Sprintf("key-%08d", number), valueOf(number, options.valueBytes)
				sent := time.Now()
				if err := perform(ctx, key, value); err != nil {
					log.Fatalf("%s %s: %v", options.op, key, err)
				}
				latencies[i] = time.Since(sent)
			}
		})
	}
	running.Wait()
	elapsed := time.Since(started)
	slices.Sort(latencies)
	percentile := func(p int) float64 { return latencies[len(latencies)*p/100].Seconds() * 1e6 }
	return result{float64(options.count) / elapsed.Seconds(), percentile(50), percentile(99)}
}

// expect is the check of a `get`.
func expect(found, value string) error {
	if found != value {
		return fmt.Errorf("read %q instead of %q", found, value)
	}
	return nil
}

func main() {
	log.SetFlags(0)
	var options options
	system := flag.String("system", "", "ptwop, etcd or dqlite")
	flag.StringVar(&options.address, "address", "", "the server's socket or HOST:PORT")
	flag.StringVar(&options.channel, "channel", "", "PtwopDB's channel, or dqlite's database")
	flag.StringVar(&options.op, "op", "", "put, get or insert")
	flag.StringVar(&options.setup, "setup", "", "SQL that dqlite runs before the round")
	flag.IntVar(&options.clients, "clients", 1, "concurrent requests")
	flag.IntVar(&options.connections, "connections", 1, "etcd's connections, which the clients share")
	flag.IntVar(&options.count, "count", 1000, "requests in all")
	flag.IntVar(&options.keys, "keys", 0, "choose at random among this many keys; 0 takes them in order")
	flag.IntVar(&options.valueBytes, "value", 200, "bytes in a value")
	flag.Parse()
	connect, known := drivers[*system]
	if !known {
		log.Fatalf("this build has no driver for -system %q", *system)
	}
	if min(options.clients, options.connections, options.count) < 1 || options.valueBytes < 0 {
		log.Fatal("-clients, -connections and -count must be positive, and -value not negative")
	}
	time.AfterFunc(timeout, func() { log.Fatalf("%s did not finish within %v", *system, timeout) })
	ctx := context.Background()
	clients, err := connect(ctx, options)
	if err != nil {
		log.Fatalf("%s at %s: %v", *system, options.address, err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(measure(ctx, clients, options)); err != nil {
		log.Fatal(err)
	}
}
