package kbgrain

import (
	"cmp"
	"context"
	"strconv"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listChunks returns a page of a document's searchable chunks.
func (g *kbGrain) listChunks(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetListChunks()
	d, err := g.findQuotable(wire.ResourceID(r.GetParent()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	last, ok := wire.ParsePageToken(r.GetPageToken(), "c", -1)
	if !ok {
		c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
		return
	}
	after, size := int(last), wire.PageSize(r.GetPageSize(), 500)
	if d.Live == nil {
		g.reply(
			c,
			&nodev1.KnowledgeBaseReply{
				Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: &granaryv1.ListChunksResponse{}},
			},
		)
		return
	}
	g.readAsync(c, func(ctx context.Context, scope storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		if r.GetPageToken() == "" {
			first, err := kbread.FindFirstChunk(ctx, g.cfg.Chunks, scope, d.Live, r)
			if err != nil {
				return nil, err
			}
			after = first - 1
		}
		rows, err := g.cfg.Chunks.Chunks(ctx, scope, d.Live.Attempt, after, size)
		if err != nil {
			return nil, err
		}
		if len(rows) < min(size, d.Live.Chunks-after-1) {
			return nil, grain.ErrChanged
		}
		out := &granaryv1.ListChunksResponse{Version: d.Live.Version, TotalSize: int32(d.Live.Chunks)}
		for _, row := range rows {
			out.Chunks = append(out.Chunks, wire.ChunkProto(row, d))
		}
		if len(rows) == size {
			out.NextPageToken = wire.FormatPageToken("c", int64(rows[len(rows)-1].Ordinal))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: out}}, nil
	})
}

// getText returns a range of a document's extracted text.
func (g *kbGrain) getText(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetGetText()
	d, err := g.findQuotable(wire.ResourceID(r.GetName()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	reply := func(out *granaryv1.GetDocumentTextResponse) *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Text{Text: out}}
	}
	v := readableVersion(m, d, r.GetVersion())
	g.asCaller(m, func() {
		if v != 0 && g.kb.Access.HidesVersion(d, v) {
			v = 0 // as for a version that is not retained
		}
	})
	live := cmp.Or(d.FormerContent(v).Live, d.Live)
	if v != 0 && (live == nil || live.Version != v) {
		if rows, ok := g.texts.find(d.ID, v); ok {
			g.reply(c, reply(kbread.CutText(rows, v, d.Content.MediaType, r)))
			return
		}
	}
	if live == nil || live.Chunks == 0 {
		g.reply(c, reply(kbread.CutText(nil, 0, "", r)))
		return
	}
	g.readAsync(c, func(ctx context.Context, scope storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		rows, err := kbread.ReadTextChunks(ctx, g.cfg.Chunks, scope, live, r)
		if err != nil {
			return nil, err
		}
		return reply(kbread.CutText(rows, live.Version, live.MediaType, r)), nil
	})
}

const (
	// maxPreviousTextBytes is the size limit for the cached text of one replaced version.
	maxPreviousTextBytes = 1 << 20
	// chunkOverhead is the approximate memory of a chunk without its text.
	chunkOverhead = 256
)

// previousTexts caches the text of versions that were just replaced, so that a client can keep reading around a
// search hit. Nothing depends on it: on a miss, the current text is returned.
type previousTexts struct{ group *cache.Group }

// clear drops all texts. It is called for every deletion, so that no deleted text remains.
func (t *previousTexts) clear() {
	t.group.End()
	t.group = nil
}

// replacedVersion is a version whose text is cached before its chunks are deleted.
type replacedVersion struct {
	texts    *cache.Group
	document string
	version  int64
	attempt  string
	chunks   int
}

// replacedBy returns the version that a change has replaced, or nil.
func (t *previousTexts) replacedBy(b *base, before, after *kb.Document) *replacedVersion {
	if b.cfg.Cache == nil || before == nil || after == nil || before.Live == nil || after.Live == nil ||
		before.Live.Chunks == 0 || before.Live.Version == after.Live.Version {
		return nil
	}
	if t.group == nil || t.group.Dropped() {
		t.group = b.cfg.Cache.Group(cache.Answers, b.ID().Tenant, b.ID().ID)
	}

	return &replacedVersion{
		texts:    t.group,
		document: before.ID,
		version:  before.Live.Version,
		attempt:  before.Live.Attempt,
		chunks:   before.Live.Chunks,
	}
}

// cacheReplaced reads the texts of versions into their cache, off the mailbox. It ignores errors, because the chunks
// are deleted anyway.
func cacheReplaced(ctx context.Context, store storeapi.ChunkStore, scope storeapi.Scope, versions []replacedVersion) {
	const fewChunks = 16 // versions of up to this size share a query

	counts := make(map[string]int)
	for _, v := range versions {
		if v.chunks <= fewChunks {
			counts[v.attempt] = v.chunks
		}
	}
	var small map[string][]storeapi.Chunk
	if len(counts) > 0 {
		small, _ = storeio.ReadAttempts(ctx, store, scope, counts)
	}

	for _, v := range versions {
		rows := small[v.attempt]
		if v.chunks > fewChunks {
			rows, _ = storeio.ReadChunks(ctx, store, scope, v.attempt)
		}

		size := 0
		for i := range rows {
			size += len(rows[i].Text) + len(rows[i].Layout) + chunkOverhead
		}
		if len(rows) == v.chunks && size <= maxPreviousTextBytes {
			v.texts.Put(rows, size, v.document, strconv.FormatInt(v.version, 10))
		}
	}
}

func (t *previousTexts) find(id string, version int64) ([]storeapi.Chunk, bool) {
	return cache.Find(t.group, func([]storeapi.Chunk) bool { return true }, id, strconv.FormatInt(version, 10))
}
