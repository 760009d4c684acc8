package kbindex

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
)

// Released snapshots must stay readable, so the header's JSON keys and the vectors label never change.
func TestSnapshotHeaderKeepsItsStoredFormat(t *testing.T) {
	const stored = `{"uid":"u","model":"m elsewhere","docs":{"a":"1"},"bare":["a"]}`
	data := append(binary.LittleEndian.AppendUint32(nil, uint32(len(stored))), stored...)
	got, err := readSnapshotHeader(bytes.NewReader(data))
	want := snapshotHeader{
		UID:         "u",
		Model:       vectorsLabel("m", true),
		Docs:        map[string]string{"a": "1"},
		KeywordOnly: []string{"a"},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestSnapshotsAreCompactOnlyInFormat3AndWithinTheSizeLimits_O3(t *testing.T) {
	for _, c := range []struct {
		from, bytes    int64
		chunks, format int
		want           bool
	}{
		{100, 100, maxCompactChunks, kb.FormatThird, true},
		{0, 100, 1, kb.FormatThird, false},
		{100, 99, 1, kb.FormatThird, false},
		{100, 100, maxCompactChunks + 1, kb.FormatThird, false},
		{100, 100, 1, kb.FormatSecond, false},
	} {
		cfg := Config{Config: &grain.Config{Format: func() int { return c.format }}, CompactFrom: c.from}
		if cfg.compacts(c.bytes, c.chunks) != c.want {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
