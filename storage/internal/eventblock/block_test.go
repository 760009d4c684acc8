package eventblock_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/eventblock"
)

var grain = storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "shop"}

// randomEvents returns a chain in which a few events are erasable, large, or lack a valid hash. The clock may go back.
func randomEvents(r *rand.Rand, n int) []storeapi.Event {
	events := make([]storeapi.Event, n)
	var hash []byte
	for i := range events {
		e := storeapi.Event{
			Seq:       int64(i + 1),
			Time:      time.UnixMicro(r.Int64N(1 << 52)).UTC(),
			Type:      "document.added",
			Data:      bytes.Repeat([]byte{byte(i)}, r.IntN(300)),
			Principal: []string{"", "system", "żaneta"}[r.IntN(3)],
			RequestID: []string{"", "r1"}[r.IntN(2)],
			Remote:    []string{"", "192.0.2.1"}[r.IntN(2)],
		}

		switch r.IntN(300) {
		case 0:
			e.Type = storeapi.ErasableType
		case 1:
			e.Data = make([]byte, 200<<10)
		case 2:
			hash = nil
		}

		hash = storeapi.Link(hash, grain, e)
		if r.IntN(300) > 0 {
			e.Hash = hash
		}
		events[i] = e
	}
	return events
}

func TestINV4_PackedEventsUnpackUnchanged(t *testing.T) {
	var allEvents, allRows int
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		want := randomEvents(r, 1+r.IntN(700))
		rows := eventblock.Pack(grain, want)
		allEvents, allRows = allEvents+len(want), allRows+len(rows)

		err := eventblock.CheckSequence(storeapi.Batch{Events: rows})
		var got []storeapi.Event
		for i := 0; i < len(rows) && err == nil; i++ {
			got, err = eventblock.Unpack(got, grain, rows[i])
		}
		if err != nil || !reflect.DeepEqual(got, want) || eventblock.Total(rows) != int64(len(want)) {
			t.Fatalf("seed %d: %d events came back as %d other ones: %v", seed, len(want), len(got), err)
		}
	}

	if allRows > allEvents/10 {
		t.Errorf("%d events took %d rows", allEvents, allRows)
	}
}

func TestINV3_PackingHidesNoGap(t *testing.T) {
	events := randomEvents(rand.New(rand.NewPCG(1, 0)), 40)
	events[20].Seq = 7
	for i := 20; i < len(events); i++ {
		events[i].Hash = storeapi.Link(events[i-1].Hash, grain, events[i])
	}

	if eventblock.CheckSequence(storeapi.Batch{Events: eventblock.Pack(grain, events)}) == nil {
		t.Error("a batch with a wrong sequence number was accepted")
	}
}

func FuzzUnpack(f *testing.F) {
	block := eventblock.Pack(grain, randomEvents(rand.New(rand.NewPCG(1, 0)), 10))[0]
	f.Add(block.Type, block.Data)
	f.Add(block.Type, block.Data[:len(block.Data)/2])
	f.Add("block:2000000000", block.Data)
	f.Add("block:2", bytes.Repeat([]byte{0xff}, 60))

	f.Fuzz(func(t *testing.T, rowType string, data []byte) {
		row := block
		row.Type, row.Data = rowType, data

		events, err := eventblock.Unpack(nil, grain, row)
		if !errors.Is(err, storeapi.ErrCorrupt) && int64(len(events)) != eventblock.Count(rowType) {
			t.Errorf("got %d events, and the error %v", len(events), err)
		}
	})
}
