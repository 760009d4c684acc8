package kbgrain

import (
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decideUpdateDocument changes what is said of a document.
func (g *kbGrain) decideUpdateDocument(r *granaryv1.UpdateDocumentRequest) (decision, error) {
	d, paths := r.GetDocument(), r.GetUpdateMask().GetPaths()
	id := wire.DocumentID(d.GetName())
	if _, err := g.find(id); err != nil {
		return decision{}, err
	}
	q := kb.UpdateRequest{ID: id, Revision: r.GetRevision(), Paths: paths, Now: g.cfg.Now(), Description: kb.Description{
		Name: d.GetDisplayName(), Origin: d.GetOrigin(), ExpireAt: wire.TimeOf(d.GetExpireTime())}}
	var plain map[string]string
	if slices.Contains(paths, "metadata") {
		plain = d.GetMetadata()
	}
	var typed map[string]*granaryv1.MetadataValue
	if slices.Contains(paths, "typed_metadata") {
		typed = d.GetTypedMetadata()
	}
	q.Metadata, q.Types = wire.MetadataOf(plain, typed)
	events, err := g.kb.UpdateDocument(q)
	return decision{events: events, reply: g.documentReply(id)}, err
}

// decideBatchDelete deletes all documents of a list that are there.
func (g *kbGrain) decideBatchDelete(r *granaryv1.BatchDeleteDocumentsRequest, principal string) (decision, error) {
	ids := make([]string, len(r.GetNames()))
	for i, name := range r.GetNames() {
		ids[i] = wire.DocumentID(name)
	}
	events, missing, err := g.kb.DeleteDocuments(ids)
	askedBy(events, principal)
	out := &granaryv1.BatchDeleteDocumentsResponse{}
	for _, id := range missing {
		out.Missing = append(out.Missing, wire.DocumentName(g.ID().ID, id))
	}
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Deleted{Deleted: out}}
	}}, err
}
