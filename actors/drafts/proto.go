package drafts

import (
	"cmp"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ID extracts the draft ID from the resource name of a draft or of one of its sources.
func ID(name string) string {
	_, rest, _ := strings.Cut(name, "/drafts/")
	id, _, _ := strings.Cut(rest, "/")
	return id
}

func (m *Manager) draftName(id string) string { return wire.KBName(m.id.ID) + "/drafts/" + id }

// draftReply returns the reply that shows a draft with its visible sources.
func (m Session) draftReply(draft *kb.Draft) *nodev1.KnowledgeBaseReply {
	draft = draft.Without(m.hides)
	out := m.draftProto(draft)
	for _, s := range draft.Sources {
		out.Sources = append(out.Sources, m.sourceProto(draft.ID, s))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Draft{Draft: out}}
}

func (m *Manager) draftProto(draft *kb.Draft) *granaryv1.Draft {
	return &granaryv1.Draft{
		Name:        m.draftName(draft.ID),
		DisplayName: draft.Name,
		CreateTime:  wire.Timestamp(draft.Created),
		ExpireTime:  wire.Timestamp(draft.Expires),
		SourceCount: int32(len(draft.Sources)),
		SizeBytes:   draft.Size(),
	}
}

func (m *Manager) sourceProto(draft string, s *kb.DraftSource) *granaryv1.DraftSource {
	out := &granaryv1.DraftSource{
		Name:        m.draftName(draft) + "/sources/" + s.ID,
		DisplayName: s.Name,
		Origin:      cmp.Or(s.Origin, s.Source.URL),
		DocumentId:  s.Document,
		SizeBytes:   s.Source.Size,
		Sha256:      s.Source.SHA256,
		SourceUrl:   s.Source.URL,
		MediaType:   s.MediaType,
	}
	if r := s.Reading; r != nil {
		out.Read = r.Error == nil
		out.MediaType = cmp.Or(r.Content.MediaType, s.MediaType)
		out.Language = r.Content.Language
		out.Title = r.Content.Title
		out.Pages = int32(r.Content.Pages)
		out.Warnings = r.Content.Warnings
		out.TextBytes = r.Text
		out.Error = wire.DocumentErrorProto(r.Error, time.Time{})
	}
	return out
}
