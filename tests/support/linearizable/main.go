// linearizable reads what clients of one `raft` channel did, and says whether some order of it explains every answer.
//
// One JSON line an operation on stdin:
//
//	{"client": 3, "call": 17, "end": 21, "method": "raft.put", "params": {…}, "answer": {…}}
//
// `call` and `end` are of one monotonic clock, in ns. `params` are the method's, `answer` is its result, or {"code": 603,
// "version": 9} and so on. Without an `answer` nobody knows whether it was done; without an `end` either, it may still be.
// What certainly did nothing (601) is left out.
//
// The model is the state machine of src/types/raft.h for a channel that begins empty. It holds
//   - values and versions of all keys, conditions, and both branches of transactions over several keys at once;
//   - that each write, and each new holder of a lock, has the version after the last one: so nothing is lost, done twice or
//     done without being asked for. This leaves one place in the order to nearly every write, by which long histories stay
//     checkable although nothing can be looked at key by key;
//   - that a lock has one holder until it is let go, or until `ttl_ms` after it was asked for.
//
// It does not hold: keys that end by themselves, raft.renew, raft.list, `left_ms`, `time_ms`, `at`, and that a lock ends in
// time (it may stay for ever). Where it is not known whether a lock was taken, a holder whose time could be over may have
// lost it at any time.
//
// Ends with 0 if there is an order, 1 if there is none (and shows the first answer that nothing explains), 2 if the input is
// wrong or it took too long.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	namesMax = 8 // keys, and locks
	never    = math.MaxInt64
	shown    = 25
)

type entry struct {
	value   string // JSON
	version int64  // 0: is not there
}

type lock struct {
	token int64 // 0: nobody has it
	until int64 // it cannot end by itself before
}

// Compared with ==, and copied with each step.
type state struct {
	version int64
	keys    [namesMax]entry
	locks   [namesMax]lock
}

type condition struct {
	key     int
	version int64
}

type step struct {
	kind  string // put, del, get
	key   int
	value string
}

// What a step answered; an empty `value` was not told.
type result struct {
	value   string
	version int64
	deleted bool
}

type operation struct {
	line            string
	call, end       int64
	known           bool // there is an answer
	conditions      []condition
	then, otherwise []step
	held            bool
	results         []result

	lock         string // or "lock", "unlock"
	name         int
	ttl          int64
	token, asked int64 // answered, and given

	claimed map[int64]bool // the versions that the history's answers name for their own writes
}

// claim returns the version that the answer names for this operation's own write, or 0.
func (op *operation) claim() int64 {
	if !op.known {
		return 0
	}
	if op.lock == "lock" {
		return op.token
	}
	steps := op.then
	if !op.held {
		steps = op.otherwise
	}
	for i, step := range steps {
		if step.kind == "put" && i < len(op.results) {
			return op.results[i].version
		}
	}
	return 0
}

func (op *operation) apply(now state) (bool, state) {
	switch op.lock {
	case "lock":
		return op.take(now)
	case "unlock":
		has := now.locks[op.name].token == op.asked
		// Not the holder: it is somebody else's, or ended by itself.
		if op.known && op.held != has && (op.held || now.locks[op.name].until > op.end) {
			return false, now
		}
		if has {
			now.locks[op.name] = lock{}
		}
		return true, now
	}
	held := true
	for _, condition := range op.conditions {
		held = held && now.keys[condition.key].version == condition.version
	}
	steps := op.then
	if !held {
		steps = op.otherwise
	}
	if op.known && (held != op.held || len(steps) != len(op.results)) {
		return false, now
	}
	next := now
	for i, step := range steps {
		before := next.keys[step.key]
		var got result
		switch {
		case step.kind == "get":
			got = result{value: before.value, version: before.version}
		case step.kind == "put":
			next.version = now.version + 1
			next.keys[step.key] = entry{step.value, next.version}
			got.version = next.version
		case before.version != 0:
			next.version = now.version + 1
			next.keys[step.key] = entry{}
			got.deleted = true
		}
		if !op.known {
			continue
		}
		told := op.results[i]
		if told.value == "" {
			got.value = ""
		}
		if told != got {
			return false, now
		}
	}
	return true, next
}

func (op *operation) take(now state) (bool, state) {
	at := &now.locks[op.name]
	free := at.token == 0 || at.until <= op.end
	if op.known && !op.held {
		return at.token != 0, now
	}
	if !free {
		return !op.known, now
	}
	now.version++
	*at = lock{now.version, op.call + op.ttl}
	return !op.known || op.token == now.version, now
}

type record struct {
	Call, End *int64
	Method    string
	Params    struct {
		Key, Name string
		Value     json.RawMessage
		IfVersion *int64 `json:"if_version"`
		If        []struct {
			Key     string
			Version int64
		}
		Then, Else []map[string]struct {
			Key   string
			Value json.RawMessage
		}
		TTL   int64 `json:"ttl_ms"`
		Token int64
	}
	Answer *struct {
		Code, Version, Token int64
		Value                json.RawMessage
		Held                 bool
		Results              []*struct {
			Value   json.RawMessage
			Version int64
			Deleted bool
		}
	}
}

// names gives each key, or lock, its place in the state.
type names map[string]int

func (all names) place(name string) (int, error) {
	if place, known := all[name]; known {
		return place, nil
	}
	if len(all) == namesMax {
		return 0, fmt.Errorf("more than %d names", namesMax)
	}
	all[name] = len(all)
	return all[name], nil
}

type reader struct {
	keys, locks names
	err         error
}

func (in *reader) place(all names, name string) int {
	place, err := all.place(name)
	if err != nil {
		in.err = err
	}
	return place
}

func (in *reader) steps(from []map[string]struct {
	Key   string
	Value json.RawMessage
}) (steps []step) {
	for _, one := range from {
		for kind, its := range one {
			steps = append(steps, step{kind, in.place(in.keys, its.Key), string(its.Value)})
		}
	}
	return steps
}

func (in *reader) operation(line string) (*operation, error) {
	var from record
	if err := json.Unmarshal([]byte(line), &from); err != nil {
		return nil, err
	}
	if from.Call == nil {
		return nil, fmt.Errorf("no call")
	}
	op := &operation{line: line, call: *from.Call, end: never, known: from.Answer != nil}
	if from.End != nil {
		op.end = *from.End
	} else if op.known {
		return nil, fmt.Errorf("an answer without an end")
	}
	params, answer := &from.Params, from.Answer
	const notFound, otherVersion, lockHeld, notHolder = 102, 603, 604, 605
	allowed := map[string][]int64{"raft.put": {otherVersion}, "raft.del": {notFound, otherVersion}, "raft.get": {notFound},
		"raft.lock": {lockHeld}, "raft.unlock": {notHolder}}
	if op.known && answer.Code != 0 {
		fits := false
		for _, code := range allowed[from.Method] {
			fits = fits || code == answer.Code
		}
		if !fits {
			return nil, fmt.Errorf("%s answered %d", from.Method, answer.Code)
		}
	}
	op.held = op.known && answer.Code == 0
	switch from.Method {
	case "raft.lock", "raft.unlock":
		op.lock = from.Method[len("raft."):]
		op.name = in.place(in.locks, params.Name)
		op.ttl = params.TTL * int64(time.Millisecond)
		op.asked = params.Token
		if op.known {
			op.token = answer.Token
		}
		return op, in.err
	case "raft.txn":
		for _, its := range params.If {
			op.conditions = append(op.conditions, condition{in.place(in.keys, its.Key), its.Version})
		}
		op.then, op.otherwise = in.steps(params.Then), in.steps(params.Else)
		if op.known {
			op.held = answer.Held
			for _, its := range answer.Results {
				if its == nil {
					op.results = append(op.results, result{})
				} else {
					op.results = append(op.results, result{string(its.Value), its.Version, its.Deleted})
				}
			}
		}
		return op, in.err
	case "raft.put", "raft.del", "raft.get":
		// A transaction of one step; its `else` says which version is there.
		key := in.place(in.keys, params.Key)
		op.then = []step{{from.Method[len("raft."):], key, string(params.Value)}}
		op.otherwise = []step{{"get", key, ""}}
		if params.IfVersion != nil {
			op.conditions = []condition{{key, *params.IfVersion}}
		}
		if op.known {
			op.held = answer.Code != otherVersion
			op.results = []result{{string(answer.Value), answer.Version, from.Method == "raft.del" && answer.Code == 0}}
		}
		return op, in.err
	}
	return nil, fmt.Errorf("unknown method %q", from.Method)
}

func read(from io.Reader) (history []*operation, err error) {
	in := reader{keys: names{}, locks: names{}}
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	for number := 1; lines.Scan(); number++ {
		op, err := in.operation(lines.Text())
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		history = append(history, op)
	}
	return history, lines.Err()
}

var model = porcupine.Model{
	Init: func() interface{} { return state{} },
	Step: func(now, input, _ interface{}) (bool, interface{}) {
		op := input.(*operation)
		fits, next := op.apply(now.(state))
		// Taking another write's version fails once that write must be placed. Failing at once saves a search that is
		// exponential in the number of operations without an answer.
		steals := next.version != now.(state).version && op.claimed[next.version] && op.claim() != next.version
		return fits && !steals, next
	},
	Hash: func(now interface{}) uint64 {
		its := now.(state)
		hash := uint64(its.version)
		for _, key := range its.keys {
			hash = hash*1_000_003 + uint64(key.version)
		}
		return hash * 0x9e3779b97f4a7c15
	},
}

func operations(history []*operation) (out []porcupine.Operation) {
	claimed := map[int64]bool{}
	for _, one := range history {
		claimed[one.claim()] = true
		op := *one
		op.claimed = claimed
		out = append(out, porcupine.Operation{Input: &op, Call: op.call, Return: op.end})
	}
	return out
}

// before is what was known at that time: what had no answer yet may have been done or not.
func before(history []*operation, at int64) (known []*operation) {
	for _, op := range history {
		if op.call > at {
			continue
		}
		if op.end > at {
			open := *op
			open.known, open.end = false, never
			op = &open
		}
		known = append(known, op)
	}
	return known
}

// explain shows the first answer that no order explains, and the end of one that explains all before it. Where there is an
// order it is mostly found at once; so an answer without one is known by its beginning of the history, also where all of it
// took too long.
func explain(history []*operation, limit time.Duration) porcupine.CheckResult {
	ends := []int64{}
	for _, op := range history {
		if op.end != never {
			ends = append(ends, op.end)
		}
	}
	sort.Slice(ends, func(i, j int) bool { return ends[i] < ends[j] })
	check := func(i int) porcupine.CheckResult {
		return porcupine.CheckOperationsTimeout(model, operations(before(history, ends[i])), limit)
	}
	first := sort.Search(len(ends)-1, func(i int) bool { return check(i) != porcupine.Ok })
	found := check(first)
	if found == porcupine.Illegal {
		fmt.Println("No order explains this answer:")
	} else {
		fmt.Printf("In %s no order was found that explains this answer:\n", limit)
	}
	for _, op := range history {
		if op.end == ends[first] {
			fmt.Println(op.line)
		}
	}
	if first == 0 {
		return found
	}
	_, info := porcupine.CheckOperationsVerbose(model, operations(before(history, ends[first-1])), limit)
	for _, order := range info.PartialLinearizationsOperations()[0] {
		last := 0
		for i, done := range order {
			if done.Input.(*operation).end != never {
				last = i
			}
		}
		fmt.Printf("All before it fits in this order (the last of %d; some may come later):\n", last+1)
		for i := max(0, last+1-shown); i <= last; i++ {
			fmt.Println(order[i].Input.(*operation).line)
		}
		break
	}
	return found
}

func main() {
	limit := flag.Duration("limit", 20*time.Second, "how long each look at it may take")
	flag.Parse()
	history, err := read(os.Stdin)
	if err != nil {
		fmt.Println(err)
		os.Exit(2)
	}
	if porcupine.CheckOperationsTimeout(model, operations(history), *limit) == porcupine.Ok {
		fmt.Printf("ok: %d operations\n", len(history))
		return
	}
	if explain(history, *limit) != porcupine.Illegal {
		os.Exit(2)
	}
	os.Exit(1)
}
