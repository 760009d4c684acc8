package auditblock

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

// Compaction moves records from rows to blocks while others read. Readers need no snapshot: they
// read blocks after rows, so they find a moving record at least once, and then drop exact copies.

// Source reads the tables of one store.
type Source interface {
	// RowsByTime is [storeapi.AuditStore.Accesses] for the records that are not compacted.
	RowsByTime(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error)
	// RowsBySeq lists up to limit uncompacted records with after < Seq <= upTo, in order.
	RowsBySeq(ctx context.Context, tenant, stream string, after, upTo int64, limit int) ([]storeapi.Access, error)
	// BlocksByTime lists the blocks that q selects.
	BlocksByTime(ctx context.Context, q Query) ([]Block, error)
	// BlocksBySeq lists up to limit blocks with Last > after, ordered by Last.
	BlocksBySeq(ctx context.Context, tenant, stream string, after int64, limit int) ([]Block, error)
}

// Query selects a tenant's blocks that overlap a time range. They are ordered by MinTime, Stream
// and Last, or with NewestFirst in reverse by MaxTime, Stream and Last.
type Query struct {
	Tenant      string
	From, To    int64 // both inclusive
	NewestFirst bool
	After       Position
	Limit       int
}

// Position is a place in the order of a [Query].
type Position struct {
	Time   int64
	Stream string
	Last   int64
}

// SQL returns the query's statement and arguments, which are the same in both stores.
func (q Query) SQL() (string, []any) {
	beyond, order := `(min_time, stream, last_seq) >`, `min_time, stream, last_seq`
	if q.NewestFirst {
		beyond, order = `(max_time, stream, last_seq) <`, `max_time DESC, stream DESC, last_seq DESC`
	}
	return `SELECT ` + Columns + ` FROM access_blocks
		WHERE tenant = $1 AND max_time >= $2 AND min_time <= $3 AND ` + beyond + ` ($4, $5, $6) ORDER BY ` + order + ` LIMIT $7`,
		[]any{q.Tenant, q.From, q.To, q.After.Time, q.After.Stream, q.After.Last, q.Limit}
}

// maxBatch is the largest number of blocks that one statement reads.
const maxBatch = 32

// List implements [storeapi.AuditStore.Accesses].
func List(ctx context.Context, src Source, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	if q.Limit <= 0 {
		return nil, nil
	}
	rows, err := src.RowsByTime(ctx, q)
	if err != nil {
		return nil, err
	}
	p := newPage(q, rows)
	for {
		blocks, err := src.BlocksByTime(ctx, p.blocks)
		if err != nil {
			return nil, err
		}
		for i := range blocks {
			if err := p.add(&blocks[i]); err != nil {
				return nil, err
			}
		}
		if len(blocks) < p.blocks.Limit {
			return p.records, nil
		}
		p.blocks.Limit = min(2*p.blocks.Limit, maxBatch)
	}
}

// page collects the first records of a query.
type page struct {
	query   storeapi.AccessQuery
	records []storeapi.Access
	blocks  Query // selects the unread blocks that can still change the page
	decoder decoder
}

func newPage(q storeapi.AccessQuery, rows []storeapi.Access) *page {
	// Half of the range leaves room to add a block's span.
	p := &page{
		query:   q,
		records: rows,
		blocks: Query{
			Tenant:      q.Tenant,
			From:        math.MinInt64 / 2,
			To:          math.MaxInt64 / 2,
			NewestFirst: q.NewestFirst,
			Limit:       2,
		},
	}
	b := &p.blocks
	if !q.From.IsZero() {
		b.From = max(b.From, q.From.UnixMicro())
	}
	if !q.To.IsZero() {
		b.To = min(b.To, q.To.UnixMicro()-1)
	}
	switch after := q.After.Time.UnixMicro(); {
	case q.After.Stream == "":
	case q.NewestFirst:
		b.To = min(b.To, after)
	default:
		b.From = max(b.From, after)
	}
	if b.After.Time = b.From - maxSpan - 1; q.NewestFirst {
		b.After.Time = b.To + maxSpan + 1
	}
	p.narrow()
	return p
}

// narrow ends the time range at the last record of a full page.
func (p *page) narrow() {
	if len(p.records) < p.query.Limit {
		return
	}
	p.records = p.records[:p.query.Limit]
	if end := p.records[len(p.records)-1].Time.UnixMicro(); p.query.NewestFirst {
		p.blocks.From = end
	} else {
		p.blocks.To = end
	}
}

func (p *page) add(b *Block) error {
	if p.blocks.After = (Position{b.MinTime, b.Stream, b.Last}); p.query.NewestFirst {
		p.blocks.After.Time = b.MaxTime
	}
	if b.MaxTime < p.blocks.From || b.MinTime > p.blocks.To {
		return nil
	}
	d := &p.decoder
	if !d.inflate(b.Data) {
		return b.damaged()
	}
	if !d.mayContain(p.query.Principal) || !d.mayContain(p.query.Method) {
		return nil
	}
	if !d.parse(b) {
		return b.damaged()
	}
	if !slices.ContainsFunc(d.records, p.matches) {
		return nil
	}
	if !d.link() {
		return b.damaged()
	}
	for _, a := range d.records {
		if p.matches(a) {
			p.records = append(p.records, a)
		}
	}
	slices.SortFunc(p.records, p.compare)
	p.records = slices.CompactFunc(p.records, isCopy)
	p.narrow()
	return nil
}

func (p *page) matches(a storeapi.Access) bool {
	q, t := &p.query, a.Time.UnixMicro()
	return t >= p.blocks.From && t <= p.blocks.To && (q.Principal == "" || a.Principal == q.Principal) &&
		(q.Method == "" || a.Method == q.Method) &&
		(q.After.Stream == "" || p.compare(a, storeapi.Access{Time: q.After.Time, Stream: q.After.Stream, Seq: q.After.Seq}) > 0)
}

func (p *page) compare(a, b storeapi.Access) int {
	order := cmp.Or(
		cmp.Compare(a.Time.UnixMicro(), b.Time.UnixMicro()),
		strings.Compare(a.Stream, b.Stream),
		cmp.Compare(a.Seq, b.Seq),
	)
	if p.query.NewestFirst {
		return -order
	}
	return order
}

func isCopy(a, b storeapi.Access) bool {
	return a.Seq == b.Seq && bytes.Equal(a.Hash, b.Hash) &&
		bytes.Equal(storeapi.AppendAccess(nil, a), storeapi.AppendAccess(nil, b))
}

// Stream implements [storeapi.AuditStore.StreamAccesses]. A row that has the number of a compacted
// record precedes that record, so that it cannot hide from verification.
func Stream(ctx context.Context, src Source, tenant, stream string, after int64, limit int) ([]storeapi.Access, error) {
	if limit <= 0 {
		return nil, nil
	}
	compacted, complete, err := readBlocks(ctx, src, tenant, stream, after, limit)
	if err != nil {
		return nil, err
	}
	upTo, next := int64(math.MaxInt64), after+1
	if len(compacted) > 0 {
		next = compacted[len(compacted)-1].Seq + 1
	}
	if complete {
		upTo = next - 1
	}
	rows, err := src.RowsBySeq(ctx, tenant, stream, after, upTo, limit)
	if err != nil {
		return nil, err
	}
	if !complete && !slices.ContainsFunc(rows, func(a storeapi.Access) bool { return a.Seq == next }) {
		// The next record may have been compacted between the two reads.
		if compacted, complete, err = readBlocks(ctx, src, tenant, stream, after, limit); err != nil {
			return nil, err
		}
		if complete {
			upTo = compacted[len(compacted)-1].Seq
		}
	}
	page := slices.DeleteFunc(append(rows, compacted...), func(a storeapi.Access) bool { return a.Seq > upTo })
	slices.SortStableFunc(page, func(a, b storeapi.Access) int { return cmp.Compare(a.Seq, b.Seq) })
	page = slices.CompactFunc(page, isCopy)
	return page[:min(limit, len(page))], nil
}

// readBlocks returns up to limit compacted records with Seq > after. complete reports that the page
// ends with them, because it is full or a damaged block follows.
func readBlocks(
	ctx context.Context,
	src Source,
	tenant, stream string,
	after int64,
	limit int,
) (page []storeapi.Access, complete bool, err error) {
	for last := after; ; {
		batch := min((limit-len(page))/storeapi.AccessBlockRecords+1, maxBatch)
		blocks, err := src.BlocksBySeq(ctx, tenant, stream, last, batch)
		if err != nil {
			return nil, false, err
		}
		for i := range blocks {
			records, err := blocks[i].Decode()
			if err != nil && len(page) > 0 {
				return page, true, nil
			}
			if err != nil {
				return nil, false, err
			}
			page, last = append(page, records[max(after+1-blocks[i].First, 0):]...), blocks[i].Last
			if len(page) >= limit {
				return page[:limit], true, nil
			}
		}
		if len(blocks) < batch {
			return page, false, nil
		}
	}
}
