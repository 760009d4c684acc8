package storeapi_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func chained(id storeapi.Identity, n int) []storeapi.Event {
	var out []storeapi.Event
	var hash []byte
	for i := range n {
		e := storeapi.Event{Seq: int64(i) + 1, Time: time.UnixMicro(int64(i) * 1000), Type: "t", Data: []byte{byte(i)},
			Principal: "alice", RequestID: "r", Remote: "192.0.2.1"}
		hash = storeapi.Link(hash, id, e)
		e.Hash = hash
		out = append(out, e)
	}
	return out
}

func follow(id storeapi.Identity, list []storeapi.Event) error {
	var c storeapi.Chain
	for _, e := range list {
		if err := c.Follow(id, e); err != nil {
			return err
		}
	}
	return nil
}

func TestI1_EveryFieldOfAnEventIsUnderItsLink(t *testing.T) {
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	if err := follow(id, chained(id, 5)); err != nil {
		t.Fatal(err)
	}
	for what, change := range map[string]func(*storeapi.Event){
		"time":       func(e *storeapi.Event) { e.Time = e.Time.Add(time.Microsecond) },
		"type":       func(e *storeapi.Event) { e.Type = "u" },
		"data":       func(e *storeapi.Event) { e.Data = nil },
		"principal":  func(e *storeapi.Event) { e.Principal = "mallory" },
		"request id": func(e *storeapi.Event) { e.RequestID = "" },
		"remote":     func(e *storeapi.Event) { e.Remote = "192.0.2.2" },
		"hash":       func(e *storeapi.Event) { e.Hash = bytes.Repeat([]byte{1}, 32) },
		"sequence":   func(e *storeapi.Event) { e.Seq++ },
		"two fields": func(e *storeapi.Event) { e.Type, e.Principal = "ta", "lice" },
	} {
		list := chained(id, 5)
		change(&list[2])
		if err := follow(id, list); !errors.Is(err, storeapi.ErrChain) || !errors.Is(err, storeapi.ErrCorrupt) {
			t.Errorf("%s changed: %v", what, err)
		}
	}
	list := chained(id, 5)
	list[1], list[2] = list[2], list[1]
	list[1].Seq, list[2].Seq = 2, 3
	if err := follow(id, list); !errors.Is(err, storeapi.ErrChain) {
		t.Errorf("two events swapped: %v", err)
	}
	for _, other := range []storeapi.Identity{{Kind: "tenant", Tenant: "acme", ID: "k"}, {Kind: "kb", Tenant: "acm", ID: "ek"}, {Kind: "kb", Tenant: "acme", ID: "l"}} {
		if err := follow(other, chained(id, 5)); !errors.Is(err, storeapi.ErrChain) {
			t.Errorf("the events of another grain: %v", err)
		}
	}
}

func TestI1_AnEventWithoutAHashBreaksTheChain(t *testing.T) {
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "k"}
	for i := range 3 {
		list := chained(id, 3)
		list[i].Hash = nil
		if err := follow(id, list); !errors.Is(err, storeapi.ErrChain) {
			t.Errorf("event %d has no hash: %v", i+1, err)
		}
	}
}

func FuzzParseAccess(f *testing.F) {
	f.Add(storeapi.AppendAccess(nil, storeapi.Access{
		Tenant: "acme",
		Stream: "n#1",
		Seq:    1,
		Time:   time.UnixMicro(5),
		Method: "m",
		Count:  1,
	}))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := storeapi.ParseAccess(b)
		if err != nil {
			if !errors.Is(err, storeapi.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		if again := storeapi.AppendAccess(nil, a); !bytes.Equal(again, b) {
			t.Fatalf("%x was read, and is written as %x", b, again)
		}
	})
}

// BenchmarkLink is what the chain costs an event of 300 bytes.
func BenchmarkLink(b *testing.B) {
	id := storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "handbook"}
	e := storeapi.Event{
		Seq:       7,
		Time:      time.UnixMicro(1),
		Type:      "document.added",
		Data:      bytes.Repeat([]byte("x"), 300),
		Principal: "alice",
		RequestID: "r",
	}
	prev := bytes.Repeat([]byte{1}, storeapi.HashSize)
	b.ReportAllocs()
	for b.Loop() {
		prev = storeapi.Link(prev, id, e)
	}
}
