package kbgrain

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// What one call changes at most, so that the mailbox is soon free for others. Events repeat
// all metadata of their document, which can be much.
const (
	changedAtOnce      = 500
	changedBytesAtOnce = 2 << 20
)

// decideBatchChange does one thing to the next of many documents, in order of creation.
func (g *kbGrain) decideBatchChange(r *granaryv1.BatchChangeDocumentsRequest, principal string) (decision, error) {
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}
	visit, err := g.listed(&granaryv1.ListDocumentsRequest{PageToken: r.GetPageToken()})
	if err != nil {
		return decision{}, err
	}
	edit := kb.MetadataEdit{Remove: r.GetRemoveMetadata()}
	edit.Set, edit.Types = wire.MetadataOf(nil, r.GetSetMetadata())
	selected, out := g.selectedBy(r), &granaryv1.BatchChangeDocumentsResponse{}
	var events []kb.Event
	var bytes int
	for d := range visit {
		if !selected(d) {
			continue
		}
		if out.GetChangedCount() == changedAtOnce || bytes > changedBytesAtOnce {
			out.NextPageToken = wire.FormatPageToken("d", d.CreatedSeq-1)
			break
		}
		more, err := g.decideAction(d, r.GetAction(), edit)
		if err != nil {
			return decision{}, err
		}
		if len(more) == 0 {
			out.SkippedCount++
			continue
		}
		out.ChangedCount++
		events, bytes = append(events, more...), bytes+metadataBytes(d.Metadata)+metadataBytes(edit.Set)
	}
	askedBy(events, principal)
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Changed{Changed: out}}
	}}, nil
}

// selectedBy tells which documents a request is about.
func (g *kbGrain) selectedBy(r *granaryv1.BatchChangeDocumentsRequest) func(*kb.Document) bool {
	f := r.GetFilter()
	listed := g.filterOf(&granaryv1.ListDocumentsRequest{NameContains: f.GetNameContains()})
	if f == nil {
		named := documentIDSet(r.GetNames())
		return func(d *kb.Document) bool { return named[d.ID] && listed(d) }
	}
	inState, spared := g.inStates(f.GetStates()), documentIDSet(f.GetExceptNames())
	return func(d *kb.Document) bool {
		return (f.GetRevision() == 0 || d.CreatedSeq <= f.GetRevision()) && inState(d) && listed(d) && !spared[d.ID]
	}
}

// decideAction gives no events for a document that the action is not for.
func (g *kbGrain) decideAction(d *kb.Document, action granaryv1.DocumentAction, edit kb.MetadataEdit) ([]kb.Event, error) {
	switch {
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_RETRY && (d.State == kb.StateFailed || d.State == kb.StateCancelled),
		action == granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS && d.State.Terminal():
		return g.kb.Reprocess(d.ID, nil)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_CANCEL && d.State.Pending():
		return g.kb.Cancel(d.ID)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE:
		return g.kb.DeleteDocument(d.ID)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA:
		return g.kb.EditMetadata(d.ID, edit)
	}
	return nil, nil
}

func documentIDSet(names []string) map[string]bool {
	out := make(map[string]bool, len(names))
	for _, name := range names {
		out[wire.DocumentID(name)] = true
	}
	return out
}

func metadataBytes(metadata map[string]string) (n int) {
	for key, text := range metadata {
		n += len(key) + len(text)
	}
	return n
}
