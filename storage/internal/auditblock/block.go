// Package auditblock is the compacted form of access records, the same in every store. It encodes
// consecutive records of one stream as a compressed block, and reads blocks and rows as one log.
//
// Compaction is lossless. A block omits the hashes between its first and last link, and decoding
// recomputes them, so a block whose records or bounds were modified does not decode.
package auditblock

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/flate"

	"granary.dev/granary/internal/domain/storeapi"
)

// Block is a row of the table access_blocks. Times are microseconds since 1970.
//
// Data is a version byte, the length and value of the hash that precedes the block, the hash of its
// last record, and the records, column by column, compressed with DEFLATE. Numbers are varints, and
// each time is relative to the previous one. A text is the 1-based index of an earlier value of its
// column, or 0 followed by its length and bytes.
type Block struct {
	Tenant, Stream   string
	First, Last      int64 // sequence numbers, both inclusive
	MinTime, MaxTime int64
	Data             []byte
}

// Columns lists the table's columns in the order of [Block.Fields].
const Columns = `tenant, stream, first_seq, last_seq, min_time, max_time, data`

// Fields returns pointers to the fields, for scanning a row.
func (b *Block) Fields() []any {
	return []any{&b.Tenant, &b.Stream, &b.First, &b.Last, &b.MinTime, &b.MaxTime, &b.Data}
}

// Values returns the fields, for inserting a row.
func (b *Block) Values() []any {
	return []any{b.Tenant, b.Stream, b.First, b.Last, b.MinTime, b.MaxTime, b.Data}
}

// RetireStep is the largest number of blocks that one transaction deletes.
const RetireStep = 100

const (
	version     = 1
	textColumns = 10
	maxInflated = 48 << 20 // a full block in which every text has its maximum length
	maxSpan     = int64(storeapi.AccessBlockSpan / time.Microsecond)
)

func texts(a *storeapi.Access) [textColumns]*string {
	return [...]*string{
		&a.Phase,
		&a.Principal,
		&a.Credential,
		&a.KeyID,
		&a.Method,
		&a.Resource,
		&a.Remote,
		&a.RequestID,
		&a.Code,
		&a.Reason,
	}
}

// Encode returns the block of records that follow the hash prev. It fails with [storeapi.ErrChain]
// unless each record links to the previous one and the block decodes to the same records.
func Encode(prev []byte, records []storeapi.Access) (Block, error) {
	if len(records) == 0 || len(records) > storeapi.AccessBlockRecords {
		return Block{}, fmt.Errorf("auditblock: %d records, want 1 to %d", len(records), storeapi.AccessBlockRecords)
	}
	first, last := records[0], records[len(records)-1]
	chain := storeapi.Chain{Seq: first.Seq - 1, Hash: prev}
	for _, a := range records {
		if err := chain.FollowAccess(a); err != nil {
			return Block{}, err
		}
	}
	b := Block{Tenant: first.Tenant, Stream: first.Stream, First: first.Seq, Last: last.Seq}
	if b.MinTime, b.MaxTime = timeRange(records); b.MaxTime-b.MinTime > maxSpan {
		return Block{}, fmt.Errorf("auditblock: the records span more than %v", storeapi.AccessBlockSpan)
	}
	data := bytes.NewBuffer(slices.Concat([]byte{version, byte(len(prev))}, prev, last.Hash))
	if err := deflateColumns(data, records); err != nil {
		return Block{}, fmt.Errorf("auditblock: %w", err)
	}
	b.Data = data.Bytes()
	_, err := b.Decode()
	return b, err
}

func timeRange(records []storeapi.Access) (earliest, latest int64) {
	earliest = records[0].Time.UnixMicro()
	latest = earliest
	for i := range records {
		t := records[i].Time.UnixMicro()
		earliest, latest = min(earliest, t), max(latest, t)
	}
	return earliest, latest
}

// deflateColumns flushes after each text column, which gives each its own Huffman code.
func deflateColumns(out io.Writer, records []storeapi.Access) error {
	w, err := flate.NewWriter(out, flate.DefaultCompression)
	if err != nil {
		return err
	}
	var raw []byte
	var previous int64
	for i := range records {
		t := records[i].Time.UnixMicro()
		raw, previous = binary.AppendVarint(raw, t-previous), t
	}
	for i := range records {
		raw = binary.AppendVarint(raw, records[i].Duration.Microseconds())
	}
	for i := range records {
		raw = binary.AppendVarint(raw, records[i].Count)
	}
	for column := range textColumns {
		if _, err := w.Write(raw); err != nil {
			return err
		}
		if err := w.Flush(); err != nil {
			return err
		}
		raw = appendTexts(raw[:0], records, column)
	}
	if _, err := w.Write(raw); err != nil {
		return err
	}
	return w.Close()
}

func appendTexts(raw []byte, records []storeapi.Access, column int) []byte {
	indexes := make(map[string]int64)
	for i := range records {
		text := *texts(&records[i])[column]
		if raw = binary.AppendVarint(raw, indexes[text]); indexes[text] == 0 {
			indexes[text] = int64(len(indexes) + 1)
			raw = append(binary.AppendVarint(raw, int64(len(text))), text...)
		}
	}
	return raw
}

// Decode returns the block's records with their hashes, or a [*storeapi.DamagedBlockError].
func (b *Block) Decode() ([]storeapi.Access, error) {
	var d decoder
	if !d.inflate(b.Data) || !d.parse(b) || !d.link() {
		return nil, b.damaged()
	}
	return d.records, nil
}

func (b *Block) damaged() error {
	return &storeapi.DamagedBlockError{Stream: b.Stream, First: b.First, Last: b.Last}
}

// Trim returns the block without its records up to and including upTo, which is in [First, Last).
func (b *Block) Trim(upTo int64) (Block, error) {
	records, err := b.Decode()
	if err != nil {
		return Block{}, err
	}
	last := upTo - b.First
	return Encode(records[last].Hash, records[last+1:])
}

// decoder inflates, parses and links a block. A query skips the later steps for a block without a
// match. The decoder reuses its buffers for the next block.
type decoder struct {
	records    []storeapi.Access
	prev, last []byte // hashes

	inflater  io.Reader
	inflated  bytes.Buffer
	rest      []byte // of inflated
	malformed bool
}

// parse reads the records without their hashes, and reports whether the block is well-formed.
func (d *decoder) parse(b *Block) bool {
	if b.First < 1 || b.Last < b.First || b.Last-b.First >= storeapi.AccessBlockRecords {
		return false
	}
	n := int(b.Last - b.First + 1)
	d.records = slices.Grow(d.records[:0], n)[:n]
	var t int64
	for i := range d.records {
		t += d.number()
		d.records[i] = storeapi.Access{
			Tenant: b.Tenant,
			Stream: b.Stream,
			Seq:    b.First + int64(i),
			Time:   time.UnixMicro(t).UTC(),
		}
	}
	for i := range d.records {
		d.records[i].Duration = time.Duration(d.number()) * time.Microsecond
	}
	for i := range d.records {
		d.records[i].Count = d.number()
	}
	var known []string
	for column := range textColumns {
		known = known[:0]
		for i := range d.records {
			*texts(&d.records[i])[column] = d.text(&known)
		}
	}
	earliest, latest := timeRange(d.records)
	return !d.malformed && len(d.rest) == 0 && earliest == b.MinTime && latest == b.MaxTime &&
		latest-earliest <= maxSpan
}

func (d *decoder) inflate(data []byte) bool {
	if len(data) < 2 || data[0] != version || len(data) < 2+int(data[1])+storeapi.HashSize {
		return false
	}
	d.prev, data = data[2:2+int(data[1])], data[2+int(data[1]):]
	d.last, data = data[:storeapi.HashSize], data[storeapi.HashSize:]
	compressed := bytes.NewReader(data)
	if r, ok := d.inflater.(flate.Resetter); !ok || r.Reset(compressed, nil) != nil {
		d.inflater = flate.NewReader(compressed)
	}
	d.inflated.Reset()
	n, err := d.inflated.ReadFrom(io.LimitReader(d.inflater, maxInflated))
	d.rest, d.malformed = d.inflated.Bytes(), false
	return err == nil && n < maxInflated && compressed.Len() == 0
}

// mayContain reports whether a field of the inflated block may have this value.
func (d *decoder) mayContain(text string) bool { return bytes.Contains(d.rest, []byte(text)) }

func (d *decoder) number() int64 {
	n, size := binary.Varint(d.rest)
	if size <= 0 {
		d.malformed = true
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) text(known *[]string) string {
	index := d.number()
	if index > 0 && index <= int64(len(*known)) {
		return (*known)[index-1]
	}
	size := d.number()
	if index != 0 || size < 0 || size > int64(len(d.rest)) {
		d.malformed = true
		return ""
	}
	text := string(d.rest[:size])
	d.rest, *known = d.rest[size:], append(*known, text)
	return text
}

// link recomputes the hashes, and reports whether the last one is the one that was stored.
func (d *decoder) link() bool {
	hash := d.prev
	for i := range d.records {
		hash = storeapi.LinkAccess(hash, d.records[i])
		d.records[i].Hash = hash
	}
	return bytes.Equal(hash, d.last)
}
