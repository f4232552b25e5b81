package ptwop

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
)

// A lane is a class of calls with its own limit on concurrency, so a call never queues behind one
// that waits for it. Each running call has a connection, and the daemon accepts 512.
type lane int

const (
	laneOrdinary    lane = iota
	laneWaiting          // Waits for a lock or a position.
	laneFeed             // Polls of the change feed.
	laneTransaction      // Other calls may be waiting for this transaction to end.
	laneHeld             // An ephemeral document lasts as long as its connection.
	laneCount
)

var laneSizes = [laneCount]int{laneOrdinary: 16, laneWaiting: 64, laneFeed: 256, laneTransaction: 8, laneHeld: 1}

var lastID atomic.Int64

// A request is an encoded call, and what is known about repeating it.
type request struct {
	id         int64
	line       []byte
	lane       lane
	key        string // The idempotency key, if any.
	harmless   bool   // It writes nothing.
	repeatable bool   // It takes effect once, however often it is sent.
}

func newRequest(method string, params any) (*request, error) {
	tree, err := toJSON(reflect.ValueOf(params), 0)
	if err != nil {
		return nil, fmt.Errorf("params%w", err)
	}
	named, ok := tree.(map[string]any)
	if tree == nil {
		named = map[string]any{}
	} else if !ok {
		return nil, errors.New("params must be a struct or a map")
	}

	r := &request{id: lastID.Add(1)}
	switch {
	case named["held"] == true:
		r.lane = laneHeld
	case named["tx"] != nil:
		r.lane = laneTransaction
	case method == "channel.changes" && named["wait_ms"] != nil:
		r.lane = laneFeed
	case named["wait_ms"] != nil || method == "channel.wait" || method == "channel.sync" || method == "sql.begin":
		r.lane = laneWaiting
	}
	// The daemon does not deduplicate statements within a transaction. A deduplicated held put
	// would report success although the document was deleted with the first connection.
	if slices.Contains(keyedMethods, method) && r.lane != laneTransaction && r.lane != laneHeld {
		if named["request"] == nil {
			named["request"] = newKey()
		}
		r.key, _ = named["request"].(string)
	}
	// An unused transaction expires, and relaying a record again changes nothing.
	r.harmless = slices.Contains(readMethods, method) || method == "sql.begin" || method == "sql.outcome"
	r.repeatable = r.key != "" || method == "owned.relay"
	r.line, err = marshal(map[string]any{"jsonrpc": "2.0", "id": r.id, "method": method, "params": named})
	return r, err
}

func newKey() string {
	var key [16]byte
	if _, err := rand.Read(key[:]); err != nil {
		panic(err) // The system has no source of randomness.
	}
	return hex.EncodeToString(key[:])
}

// A response has a result or an error.
type response struct {
	result any
	err    *Error
	hasID  bool // False if the request was refused without being read.
}

// parse returns an error unless text is the daemon's response to r.
func (r *request) parse(text []byte) (*response, error) {
	var body struct {
		ID     json.Number
		Result any
		Error  *Error
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode(&body)
	hasID := string(body.ID) == strconv.FormatInt(r.id, 10)
	switch {
	case err == nil && hasID && body.Result != nil:
		return &response{result: fromJSON(body.Result), hasID: true}, nil
	case err == nil && (hasID || body.ID == "") && body.Error != nil:
		fromJSON(body.Error.Data)
		kind, _ := body.Error.Data["kind"].(string)
		body.Error.Kind, body.Error.Retryable = Kind(kind), body.Error.Data["retryable"] == true
		return &response{err: body.Error, hasID: hasID}, nil
	}
	return nil, errors.New("received something other than the response to this call")
}
