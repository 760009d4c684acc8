package embedded

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

const (
	// partRows and partBytes bound what one operation of a bulk write inserts.
	partRows  = 128
	partBytes = 256 << 10
)

// PutChunks implements storeapi.ChunkStore. The chunks are written in parts under a new generation, and replace
// the attempt's old chunks in one commit. Each part checks the fence in its own transaction. Another PutChunks
// or a deletion of the same attempt supersedes a write in progress, which then fails with ErrUnavailable and
// never becomes visible.
func (s *Store) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, chunks []storeapi.Chunk) error {
	if err := errors.Join(checkWriter(f, a.Scope), checkAttempt(a, chunks)); err != nil {
		return err
	}
	current := func(t *txn) error { return checkFence(t, f) }
	if len(chunks) == 0 {
		_, err := s.deleteAttempt(ctx, a.Scope, a.ID, current)
		return err
	}
	if err := s.checkFreeSpace(); err != nil {
		return err
	}
	p := &chunkPut{attempt: a}
	for rest := chunks; len(rest) > 0; {
		part, cost := nextChunkBatch(rest)
		rest = rest[len(part):]
		err := s.write(ctx, a.Tenant, cost, func(t *txn) error {
			if err := current(t); err != nil {
				return err
			}
			if p.gen == 0 {
				p.gen = s.newGen()
			}
			return p.writePart(t, part, len(part) == len(chunks), len(rest) == 0)
		})
		if errors.Is(err, storeapi.ErrFenced) && p.begun {
			return s.removeFencedParts(ctx, p, err)
		}
		if err != nil {
			return err // rows already written are collected with the attempt
		}
	}
	if !p.leftovers {
		return nil
	}
	_, err := s.purgeAttempt(context.WithoutCancel(ctx), a.Scope, a.ID,
		purge{below: p.gen, pending: p.gen})
	return err
}

// removeFencedParts deletes the parts of a writer that was fenced, which readers never saw. If that fails, the
// attempt is still listed, and is cleaned up later.
func (s *Store) removeFencedParts(ctx context.Context, p *chunkPut, why error) error {
	a := p.attempt
	_, err := s.purgeAttempt(context.WithoutCancel(ctx), a.Scope, a.ID, purge{
		below:   p.gen + 1,
		keep:    p.visibleGen,
		pending: p.gen,
	})
	if err != nil {
		return fmt.Errorf("%w (rows of attempt %s remain until they are collected: %w)", why, a.ID, err)
	}
	return why
}

// checkWriter validates a fence and a scope, which must belong to the same tenant.
func checkWriter(f storeapi.Fence, sc storeapi.Scope) error {
	if err := errors.Join(checkIdentity(f.Identity), checkScope(sc)); err != nil {
		return err
	}
	if f.Identity.Tenant != sc.Tenant {
		return errors.New("embedded: the fence and the scope belong to different tenants")
	}
	return nil
}

func checkAttempt(a storeapi.Attempt, chunks []storeapi.Chunk) error {
	if err := checkKeys("attempt", a.ID, "document", a.Document); err != nil {
		return err
	}
	visibleGen := make(map[int]struct{}, len(chunks))
	for _, c := range chunks {
		if _, twice := visibleGen[c.Ordinal]; twice || c.Ordinal < 0 {
			return fmt.Errorf("embedded: ordinal %d of attempt %s is negative or duplicated", c.Ordinal, a.ID)
		}
		visibleGen[c.Ordinal] = struct{}{}
	}
	return nil
}

// nextChunkBatch returns the leading chunks that fit into one operation, and at least one.
func nextChunkBatch(chunks []storeapi.Chunk) (part []storeapi.Chunk, cost int) {
	for n, c := range chunks {
		size := 256 + len(c.Text)
		if n > 0 && (n == partRows || cost+size > partBytes) {
			return chunks[:n], cost
		}
		cost += size
	}
	return chunks, cost
}

// chunkPut is the state of one call of PutChunks.
type chunkPut struct {
	attempt    storeapi.Attempt
	gen        int64
	number     int64 // the attempt's short key
	begun      bool
	visibleGen int64 // the generation that was visible when the put began; 0 if none
	leftovers  bool  // rows of older generations may exist
}

// writePart writes one part. The first part marks the generation as pending, and the last makes it visible.
func (p *chunkPut) writePart(t *txn, chunks []storeapi.Chunk, whole, last bool) error {
	a := p.attempt
	if !p.begun {
		if err := p.begin(t); err != nil {
			return err
		}
	} else if err := p.checkNotSuperseded(t); err != nil {
		return err
	}
	w := newChunkInserter(t, a.Scope)
	if err := w.add(p.number, p.gen, chunks); err != nil {
		return err
	}
	if err := w.flush(); err != nil {
		return err
	}
	p.begun = true // only now, because a part that fails is rolled back
	if !last {
		return nil
	}
	pending := p.gen
	if whole && !p.leftovers {
		pending = 0 // complete, with no old rows to clean up
	}
	return t.exec(`
		UPDATE attempts SET document = ?4, version = ?5, gen = ?6, pending = ?7
		WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3`,
		a.Tenant, a.UID, a.ID, a.Document, a.Version, p.gen, pending)
}

var insertChunk = newInsert("chunks", []string{"tenant"}, []string{
	"scope", "attempt", "gen", "ordinal", "hash", "model", "start_at", "end_at",
	"page", "kind", "language", "headings", "text", "layout",
})

// chunkInserter inserts the chunk rows of one operation. It looks the numbers of scope and model up only when they change.
type chunkInserter struct {
	t                        *txn
	scope                    storeapi.Scope
	model                    string
	known                    bool
	scopeNumber, modelNumber int64
	rows                     *inserter
	count                    int
}

func newChunkInserter(t *txn, scope storeapi.Scope) *chunkInserter {
	return &chunkInserter{t: t, scope: scope, rows: t.inserter(insertChunk, scope.Tenant)}
}

func (w *chunkInserter) useModel(model string) (err error) {
	if w.known && model == w.model {
		return nil
	}
	if w.scopeNumber, err = scopeNumber(w.t, w.scope); err == nil {
		w.modelNumber, err = modelNumber(w.t, model)
	}
	w.model, w.known = model, err == nil
	return err
}

func (w *chunkInserter) add(attempt, gen int64, chunks []storeapi.Chunk) error {
	for _, c := range chunks {
		if err := w.useModel(c.Model); err != nil {
			return err
		}
		err := w.rows.add(w.scopeNumber, attempt, gen, c.Ordinal, shortHash(c.Hash), w.modelNumber, c.Start, c.End,
			c.Page, int64(c.Kind), c.Language, codec.PackHeadings(c.Headings), c.Text, c.Layout)
		if err != nil {
			return err
		}
	}
	w.count += len(chunks)
	return nil
}

// flush inserts the remaining rows, and indexes the hashes of all.
func (w *chunkInserter) flush() error {
	if err := w.rows.flush(); err != nil {
		return err
	}
	return w.t.w.chunkHashes.add(w.t, w.count)
}

func (p *chunkPut) begin(t *txn) error {
	a := p.attempt
	p.number = p.gen
	known, err := t.row(`SELECT gen, number FROM attempts WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3`,
		[]any{a.Tenant, a.UID, a.ID}, &p.visibleGen, &p.number)
	if err != nil {
		return err
	}
	p.leftovers = known
	return t.exec(`
		INSERT INTO attempts (tenant, uid, attempt, document, version, gen, pending, number)
		VALUES (?1, ?2, ?3, ?4, ?5, 0, ?6, ?6)
		ON CONFLICT (tenant, uid, attempt) DO UPDATE SET pending = excluded.pending`,
		a.Tenant, a.UID, a.ID, a.Document, a.Version, p.gen)
}

func (p *chunkPut) checkNotSuperseded(t *txn) error {
	a := p.attempt
	var one int
	mine, err := t.row(`SELECT 1 FROM attempts WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3 AND pending = ?4`,
		[]any{a.Tenant, a.UID, a.ID, p.gen}, &one)
	if err == nil && !mine {
		err = fmt.Errorf("%w: attempt %s was rewritten or deleted concurrently", storeapi.ErrUnavailable, a.ID)
	}
	return err
}
