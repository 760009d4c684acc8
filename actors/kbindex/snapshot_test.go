package kbindex

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"
)

// Released snapshots must stay readable, so the header's JSON keys and the vectors label never change.
func TestSnapshotHeaderKeepsItsStoredFormat(t *testing.T) {
	const stored = `{"uid":"u","model":"m elsewhere","docs":{"a":"1"},"bare":["a"]}`
	data := append(binary.LittleEndian.AppendUint32(nil, uint32(len(stored))), stored...)
	got, err := readSnapshotHeader(bytes.NewReader(data))
	want := snapshotHeader{UID: "u", Model: vectorsLabel("m", true), Docs: map[string]string{"a": "1"}, KeywordOnly: []string{"a"}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
