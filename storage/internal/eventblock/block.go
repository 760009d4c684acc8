package eventblock

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// The data of a block is the hash of its first event, and then these fields of each event:
//
//	time                                        a signed varint: microseconds since the previous event, or since 1970
//	type, principal, request id, remote, data   each after its length as a varint
//
// The other hashes are left out, because they cannot be compressed and follow from the chain.
const (
	// minEvents is the length from which a run of events is worth compressing.
	minEvents = 8
	// Reading one event decodes its whole block, so blocks stay small.
	maxEvents = 256
	maxBytes  = 128 << 10
)

var errMalformed = fmt.Errorf("%w: malformed block of events", storeapi.ErrCorrupt)

// Pack returns the rows for consecutive events of a journal: a block for each long run, and other events unchanged.
func Pack(id storeapi.Identity, events []storeapi.Event) (rows []storeapi.Event) {
	for len(events) >= minEvents {
		n := max(1, measureRun(id, events))
		if n < minEvents {
			rows = append(rows, events[:n]...)
		} else {
			rows = append(rows, encode(events[:n]))
		}
		events = events[n:]
	}
	return append(rows, events...)
}

// Repack returns the data of the row from which [Unpack] took some events, after their data was changed.
func Repack(events []storeapi.Event) []byte {
	if len(events) == 1 {
		return events[0].Data
	}
	return encode(events).Data
}

// measureRun returns how many events from the start of a list can share a block.
func measureRun(id storeapi.Identity, events []storeapi.Event) int {
	size := 0
	for i, e := range events {
		// An erasable event needs a row of its own, for a tombstone to replace.
		size += len(e.Data)
		if i == maxEvents || size > maxBytes || e.Type == storeapi.ErasableType {
			return i
		}

		// Unpack computes sequence numbers and hashes, and must arrive at the given ones.
		if len(e.Hash) != storeapi.HashSize || i > 0 && !follows(id, events[i-1], e) {
			return i
		}
	}
	return len(events)
}

func follows(id storeapi.Identity, previous, e storeapi.Event) bool {
	return e.Seq == previous.Seq+1 && bytes.Equal(e.Hash, storeapi.Link(previous.Hash, id, e))
}

func encode(events []storeapi.Event) storeapi.Event {
	const usualOverhead = 96 // bytes of an event besides its data
	size := storeapi.HashSize
	for i := range events {
		size += usualOverhead + len(events[i].Data)
	}

	data := append(make([]byte, 0, size), events[0].Hash...)
	var micros int64
	for _, e := range events {
		data = binary.AppendVarint(data, e.Time.UnixMicro()-micros)
		micros = e.Time.UnixMicro()

		data = appendField(data, e.Type)
		data = appendField(data, e.Principal)
		data = appendField(data, e.RequestID)
		data = appendField(data, e.Remote)
		data = appendField(data, e.Data)
	}

	// The store copies the hash of a commit's last row into the owner row.
	last := events[len(events)-1]
	return storeapi.Event{
		Seq:  last.Seq,
		Time: last.Time,
		Type: typePrefix + strconv.Itoa(len(events)),
		Data: data,
		Hash: last.Hash,
	}
}

func appendField[T string | []byte](b []byte, field T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// Unpack appends the events of a decrypted row to a list. They share the row's data. A malformed block is
// storeapi.ErrCorrupt.
func Unpack(list []storeapi.Event, id storeapi.Identity, row storeapi.Event) ([]storeapi.Event, error) {
	count := Count(row.Type)
	if count == 1 {
		return append(list, row), nil
	}

	r := reader{rest: row.Data}
	e := storeapi.Event{Seq: row.Seq - count, Hash: r.readBytes(storeapi.HashSize)}
	var micros int64
	for i := int64(0); i < count && !r.failed; i++ {
		micros += r.readVarint()
		e.Seq++
		e.Time = time.UnixMicro(micros).UTC()
		e.Type = r.readText(e.Type)
		e.Principal = r.readText(e.Principal)
		e.RequestID = r.readText(e.RequestID)
		e.Remote = r.readText(e.Remote)
		e.Data = r.readField()

		if i > 0 {
			e.Hash = storeapi.Link(e.Hash, id, e)
		}
		list = append(list, e)
	}

	if r.failed || len(r.rest) > 0 || !bytes.Equal(e.Hash, row.Hash) {
		return nil, errMalformed
	}
	return list, nil
}

// reader takes fields from the data of a block. It returns a zero value for a field that is cut off.
type reader struct {
	rest   []byte
	failed bool
}

func (r *reader) readBytes(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.failed = true
		return nil
	}

	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) readVarint() int64 {
	n, width := binary.Varint(r.rest)
	r.skipVarint(width)
	return n
}

func (r *reader) readField() []byte {
	n, width := binary.Uvarint(r.rest)
	r.skipVarint(width)
	return r.readBytes(n)
}

// readText allocates nothing if the field is that of the previous event, as most are.
func (r *reader) readText(previous string) string {
	if field := r.readField(); string(field) != previous {
		return string(field)
	}
	return previous
}

func (r *reader) skipVarint(width int) {
	if width <= 0 {
		r.failed = true
		return
	}
	r.rest = r.rest[width:]
}
