package kbgrain

import (
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decideUpsert creates or replaces documents by id. While a source that it would accept has no blob, it changes
// nothing and asks for the blobs. So none is written for a record that is unchanged or rejected.
func decideUpsert(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}
	list := m.GetUpsertDocuments().GetDocuments()
	records := kb.NewRecords(g.kb, len(list))
	out := &nodev1.RecordResults{
		Results: make([]*granaryv1.RecordResult, len(list)),
	}
	batch, reading := readingOf(g, m.GetUpsertDocuments())

	acceptsAny := false
	for i, a := range list {
		old, blob := g.kb.Document(a.GetSpec().GetDocumentId()), a.GetSource().GetBlob()
		var added kb.Addition
		q, err := g.admitAddition(a)
		if err == nil {
			q.Types = q.Types.WithScales(reading.Scales, old)
			added, err = records.Upsert(q)
		}
		if kb.AwaitedErasure(err) != "" {
			return decision{}, err // the record is not at fault, so the whole call waits or is repeated
		}
		acceptsAny = acceptsAny || err == nil

		out.Results[i] = recordResult(old == nil, !added.Exists || added.Updated, err)
		if err == nil && old != nil && q.Batch != "" && q.Batch != old.Batch {
			out.Results[i].PreviousBatch = old.Batch
		}
		switch needed := err == nil && !added.Exists; {
		case needed && blob == "":
			out.MissingSources = append(out.MissingSources, int32(i))
		case !needed && blob != "" && (old == nil || old.Source.Blob != blob):
			out.UnusedBlobs = append(out.UnusedBlobs, blob)
		}
	}
	if err := records.Shortfall(); err != nil {
		return decision{}, err
	}
	if len(out.GetMissingSources()) > 0 {
		return decision{reply: recordsReply(g.kb, &nodev1.RecordResults{MissingSources: out.GetMissingSources()})}, nil
	}

	if acceptsAny {
		records.Events = append(records.Events, g.kb.RememberReading(batch, reading)...)
	}
	return decision{events: records.Events, reply: recordsReply(g.kb, out)}, nil
}

// decideBatchUpdate edits the metadata of documents, each in its own way.
func decideBatchUpdate(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}
	list := m.GetBatchUpdate().GetUpdates()
	records, out := kb.NewRecords(g.kb, len(list)), &nodev1.RecordResults{}
	for _, u := range list {
		edit := kb.MetadataEdit{Remove: u.GetRemoveMetadata(), Origin: u.GetOrigin(), Name: u.GetDisplayName()}
		edit.Set, edit.Types = wire.MetadataOf(nil, u.GetSetMetadata())
		changed, err := records.EditMetadata(u.GetDocumentId(), edit)
		out.Results = append(out.Results, recordResult(false, changed, err))
	}
	return decision{events: records.Events, reply: recordsReply(g.kb, out)}, nil
}

func recordResult(isNew, changed bool, err error) *granaryv1.RecordResult {
	switch {
	case err != nil:
		e := wire.ErrorProto(err)
		// The fields of a record reach the rules as those of a DocumentSpec.
		return &granaryv1.RecordResult{
			Outcome: granaryv1.RecordOutcome_RECORD_OUTCOME_FAILED,
			Reason:  e.GetReason(),
			Message: strings.TrimPrefix(e.GetMessage(), "spec."),
		}
	case isNew:
		return &granaryv1.RecordResult{Outcome: granaryv1.RecordOutcome_RECORD_OUTCOME_CREATED}
	case changed:
		return &granaryv1.RecordResult{Outcome: granaryv1.RecordOutcome_RECORD_OUTCOME_UPDATED}
	}
	return &granaryv1.RecordResult{Outcome: granaryv1.RecordOutcome_RECORD_OUTCOME_UNCHANGED}
}

func recordsReply(k *kb.KB, out *nodev1.RecordResults) func() *nodev1.KnowledgeBaseReply {
	return func() *nodev1.KnowledgeBaseReply {
		out.PendingCount = int64(k.Access.CountVisiblePending())
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Records{Records: out}}
	}
}

// checkSourceVectors rejects a source whose vectors, or lack of them, are known not to fit the model. Processing
// checks the others: uploads that may be lists of chunks, and the documents of imports and websites.
func checkSourceVectors(b *base, a *nodev1.AddDocument) error {
	model, spec, source := b.cfg.Models.Of(b.kb), a.GetSpec(), a.GetSource()
	if source == nil {
		return nil // a connector changes only the properties of an item
	}

	if source.GetVectorDimensions() == 0 {
		unread := source.VectorDimensions == nil &&
			(!strings.HasPrefix(spec.GetMediaType(), "text/") || strings.HasSuffix(spec.GetDisplayName(), ".chunks"))
		if !model.NeedsVectors() || unread || a.GetDistinct() || a.GetSite() != "" {
			return nil
		}
	}
	if err := b.kb.Exists(); err != nil {
		return err
	}
	return kb.CheckDimensions("the document", int(source.GetVectorDimensions()), model.Name())
}
