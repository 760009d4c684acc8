package kbindex

import (
	"cmp"
	"context"
	"iter"
	"math/rand/v2"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Rescoring vectors have no events, so a replica copies new ones from the owner's index. Their rows would not say which of
// them the owner ranks with, and an owner of an earlier release writes none.

// rescoringBatch is how many chunks one request names. Their vectors take about 1.5 MB.
const rescoringBatch = 1024

// RescoringVersion changes when the serving index gets rescoring vectors, and is 0 until then.
func (m *Manager) RescoringVersion() int64 { return m.rescoringVersion }

// noteRescoringVectors starts a new version. It is random, so that it differs from those of earlier owners too.
func (m *Manager) noteRescoringVectors() {
	if m.serving.engine.View().UsesRescoringModel() {
		m.rescoringVersion = rand.Int64()
		m.host.RescoringVectorsChanged()
	}
}

// ReadRescoringVectors answers a replica's request from the owner's index. After an error, the replica asks again.
func ReadRescoringVectors(
	ctx context.Context,
	view *search.View,
	wanted *nodev1.RescoringVectors,
) (*nodev1.RescoringVectors, error) {
	view = view.ReadWith(search.NewBulkReader(ctx))

	found := new(nodev1.RescoringVectors)
	for _, d := range wanted.GetDocuments() {
		out := &nodev1.RescoringVectors_Document{Id: d.GetId(), Attempt: d.GetAttempt()}
		for _, v := range view.RescoringVectors(d.GetId(), d.GetAttempt()) {
			out.Vectors = append(out.Vectors, &nodev1.RescoringVectors_Vector{Values: v})
		}
		if len(out.GetVectors()) > 0 {
			found.Documents = append(found.Documents, out)
		}
	}

	if view.Err() != nil {
		return nil, grain.ReadError()
	}
	return found, nil
}

// CopyRescoringVectors fetches the rescoring vectors that the owner has and the replica lacks. It may overlap with
// [Replica.Update].
func (r *Replica) CopyRescoringVectors(ctx context.Context) (err error) {
	var candidates iter.Seq[*kb.Document]
	var view *search.View
	if !r.withIndex(func(ix *index) { candidates, view = ix.Docs.View().Where(ix.isRescorable), ix.engine.View() }) {
		return nil
	}

	// One document that cannot be copied must not keep the others from it.
	for docs := range inBatches(candidates, rescoringBatch) {
		docs = slices.DeleteFunc(docs, func(d *kb.Document) bool { return view.HasRescoringVectors(d.ID) })
		if len(docs) > 0 && ctx.Err() == nil {
			err = cmp.Or(err, r.copyBatch(ctx, docs))
		}
	}
	return err
}

func (r *Replica) copyBatch(ctx context.Context, docs []*kb.Document) error {
	wanted, byID := new(nodev1.RescoringVectors), make(map[string]*kb.Document, len(docs))
	for _, d := range docs {
		wanted.Documents = append(
			wanted.Documents,
			&nodev1.RescoringVectors_Document{Id: d.ID, Attempt: d.Live.Attempt},
		)
		byID[d.ID] = d
	}

	l := r.origin
	reply, err := grain.AskKB(ctx, l.cfg.Asker, l.id.Tenant, l.id.ID, &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_ReadRescoringVectors{ReadRescoringVectors: wanted},
	})
	if err != nil {
		return err
	}

	found := reply.GetRescoringVectors().GetDocuments()
	for _, d := range found {
		l.chunks += int64(len(d.GetVectors()))
	}
	return l.inQueue(ctx, func(ctx context.Context) (err error) {
		for _, d := range found {
			err = cmp.Or(err, r.attachVectors(ctx, byID[d.GetId()], d.GetVectors()))
		}
		return err
	})
}

func (r *Replica) attachVectors(ctx context.Context, d *kb.Document, vectors []*nodev1.RescoringVectors_Vector) error {
	rows, err := r.origin.readChunks(ctx, d)
	if err != nil {
		return err
	}
	doc, err := r.origin.withVectors(ctx, d, rows, nil)
	if err != nil {
		return err
	}

	for _, v := range vectors {
		doc.RescoringVectors = append(doc.RescoringVectors, v.GetValues())
	}

	s, err := search.BuildSegment([]search.SegmentDoc{doc})
	if err == nil {
		r.withIndex(func(ix *index) { ix.attach(d, s) })
	}
	return err
}
