package client

import (
	"encoding/json"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"ptwopdb/ptwop"
	. "ptwopdb/tests/live/clients/go/rig"
)

var link = ptwop.Link{CID: "bafyreigfduauxqelvuthca6ukkz3hl65mtmj5igocekqr4rsteg4uk6ftu"}

func roundTrip(t *testing.T, client *ptwop.Client, value any) any {
	Must(client.KV.Put(Context(t), ptwop.KVPutParams{Channel: "kv", Key: "k", Value: value}))
	return Must(client.KV.Get(Context(t), ptwop.KVGetParams{Channel: "kv", Key: "k"})).Value
}

func TestValuesKeepTheirTypes(t *testing.T) {
	d := Start(t, "kv")
	for _, value := range []any{
		nil, false, "", "<ü\x00\n\u2028>", int64(0), int64(math.MaxInt64), int64(math.MinInt64), int64(1<<53 + 1),
		1.0, 1e21, 1e19, 5e-324, []byte{}, []byte{0}, []byte{0, 255}, link, []any{},
		map[string]any{"list": []any{[]byte{1}, link, nil, 2.0}},
	} {
		Equal(t, roundTrip(t, d.Client, value), value)
	}
	rows := Must(d.Query.Run(Context(t), ptwop.QueryRunParams{SQL: "SELECT ?, ?", Args: []float64{math.Inf(1), math.Inf(-1)}})).Rows
	Equal(t, rows, [][]any{{math.Inf(1), math.Inf(-1)}})
}

type Audit struct {
	Created time.Time `json:"created"`
	Name    string    `json:"name"` // The outer field hides it.
}

type label string

type photo struct {
	*Audit
	Name    string `json:"name"`
	Data    []byte `json:"data"`
	Hash    [2]byte
	Source  *ptwop.Link
	Size    uint16
	Scale   float32
	Tags    map[label][]int
	Host    netip.Addr
	Big     *big.Int
	Raw     json.RawMessage
	Number  json.Number
	Extra   any
	Empty   []int `json:",omitempty"`
	Zero    int   `json:",omitzero"`
	Ignored int   `json:"-"`
}

func TestStructs(t *testing.T) {
	want := photo{
		Audit: &Audit{Created: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)}, Name: "a", Data: []byte{255}, Hash: [2]byte{1, 2},
		Source: &link, Size: 7, Scale: 0.1, Tags: map[label][]int{"x": {1}}, Host: netip.IPv6Loopback(), Big: big.NewInt(9),
		Raw: json.RawMessage(`[1.0]`), Number: "12", Extra: int64(1<<53 + 1),
	}
	sent := want
	sent.Ignored, sent.Empty = 1, []int{}
	stored := roundTrip(t, Start(t, "kv").Client, sent)
	Equal[any](t, stored, map[string]any{
		"created": "2026-01-02T03:04:05.000000006Z", "name": "a", "data": []byte{255}, "Hash": []byte{1, 2}, "Source": link,
		"Size": int64(7), "Scale": 0.1, "Tags": map[string]any{"x": []any{int64(1)}}, "Host": "::1", "Big": int64(9),
		"Raw": []any{1.0}, "Number": int64(12), "Extra": int64(1<<53 + 1),
	})
	var got photo
	Check(ptwop.Decode(stored, &got))
	Equal(t, got, want)
	Check(ptwop.Decode(map[string]any{"size": int64(8), "unknown": true}, &got))
	Equal(t, got.Size, 8)
}

func TestDecodeRefusesWhatDoesNotFit(t *testing.T) {
	for _, pair := range [][2]any{
		{int64(256), new(uint8)}, {int64(-1), new(uint64)}, {1.5, new(int)}, {1e300, new(float32)}, {int64(65), new(string)},
		{[]byte{1}, new(string)}, {"a", new([]byte)}, {[]byte{1, 2}, new([1]byte)}, {[]any{"a"}, new([]int)},
		{"soon", new(time.Time)}, {map[string]any{}, new(ptwop.Link)}, {"a", "not a pointer"}, {"a", (*string)(nil)},
	} {
		if ptwop.Decode(pair[0], pair[1]) == nil {
			t.Errorf("%#v was decoded into %T", pair[0], pair[1])
		}
	}
}

func TestValuesThatCannotBeStored(t *testing.T) {
	d := Start(t, "kv")
	cycle := map[string]any{}
	cycle["self"] = cycle
	for _, value := range []any{
		"\xff", map[string]int{"\xff": 1}, math.NaN(), math.Inf(1), uint64(math.MaxUint64), make(chan int), map[int]int{1: 1},
		cycle, ptwop.Link{CID: "no"},
	} {
		Is(t, Err(d.KV.Put(Context(t), ptwop.KVPutParams{Channel: "kv", Key: "k", Value: value})), ptwop.ErrInvalidParams)
	}
	err := Err(d.KV.Put(Context(t), ptwop.KVPutParams{Channel: "kv", Key: "k", Value: map[string]any{"a": []any{1, "\xff"}}}))
	Equal(t, strings.Contains(err.Error(), "params.value.a[1] is not valid UTF-8"), true)
	// The daemon closes the connection before it has read this request.
	Is(t, Err(d.KV.Put(Context(t), ptwop.KVPutParams{Channel: "kv", Key: "k", Value: make([]byte, 8<<20)})), ptwop.ErrInvalidRequest)
	Is(t, Err(d.KV.Get(Context(t), ptwop.KVGetParams{Channel: "kv", Key: "k"})), ptwop.ErrNotFound)
}

func TestZeroValuesWithAMeaningAreSent(t *testing.T) {
	d, ctx := Start(t, "kv", "count", "raft"), Context(t)
	create := ptwop.KVPutParams{Channel: "kv", Key: "k", IfVersion: ptwop.Ptr[int64](0)}
	Must(d.KV.Put(ctx, create))
	Is(t, Err(d.KV.Put(ctx, create)), ptwop.ErrOtherVersion)
	Equal(t, *Must(d.Count.Add(ctx, ptwop.CountAddParams{Channel: "count"})).Value, 1)
	Equal(t, *Must(d.Count.Add(ctx, ptwop.CountAddParams{Channel: "count", By: ptwop.Ptr[int64](0)})).Value, 1)
	Must(d.Raft.Txn(ctx, ptwop.RaftTxnParams{Channel: "raft", Then: []ptwop.RaftStep{{Put: &ptwop.RaftStepPut{Key: "k", Value: 0}}}}))
	Equal[any](t, Must(d.Raft.Get(ctx, ptwop.RaftGetParams{Channel: "raft", Key: "k"})).Value, int64(0))
}

// Every example's result fits the type that was generated for it.
func TestExamplesFitTheResultTypes(t *testing.T) {
	d := Start(t)
	var document struct {
		Methods []struct {
			Name     string
			Examples []struct{ Result struct{ Value any } }
		}
	}
	Check(d.Call(Context(t), "rpc.discover", nil, &document))
	Equal(t, len(document.Methods) > 100, true)
	for _, method := range document.Methods {
		noun, verb, _ := strings.Cut(strings.ReplaceAll(method.Name, "_", ""), ".")
		group, _ := reflect.TypeOf(d.Methods).FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, noun) })
		var result reflect.Type
		for function := range group.Type.Methods() {
			if strings.EqualFold(function.Name, verb) {
				result = function.Type.Out(0)
			}
		}
		if result == nil {
			t.Fatalf("%s is missing", method.Name)
		}
		for _, example := range method.Examples {
			if err := ptwop.Decode(example.Result.Value, reflect.New(result).Interface()); err != nil {
				t.Errorf("%s: %v", method.Name, err)
			}
		}
	}
}
