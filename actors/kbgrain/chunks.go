package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/markdown"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// listChunks returns a page of a document's searchable chunks.
func (g *kbGrain) listChunks(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetListChunks()
	d, err := g.findDocument(wire.ResourceID(r.GetParent()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	after := -1
	if t := r.GetPageToken(); t != "" {
		n, ok := wire.ParsePageToken(t, "c")
		if !ok {
			c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
			return
		}
		after = int(n)
	}
	size := wire.PageSize(r.GetPageSize(), 500)
	if d.Live == nil {
		g.reply(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: &granaryv1.ListChunksResponse{}}})
		return
	}
	g.readAsync(c, func(ctx context.Context, scope journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		if r.GetPageToken() == "" {
			first, err := firstOrdinal(ctx, g.cfg.Chunks, scope, d.Live, r)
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

// firstOrdinal returns the ordinal of the first chunk to list. Offsets and pages increase with the ordinal, so a
// binary search reads only a few chunks, even of a long document.
func firstOrdinal(ctx context.Context, store journal.ChunkStore, scope journal.Scope, live *kb.Live, r *granaryv1.ListChunksRequest) (int, error) {
	if r.GetFromOffset() == 0 && r.GetFromPage() == 0 {
		return int(r.GetFromOrdinal()), nil
	}
	low, high := 0, live.Chunks
	for low < high {
		middle := (low + high) / 2
		rows, err := store.Chunks(ctx, scope, live.Attempt, middle-1, 1)
		switch {
		case err != nil:
			return 0, err
		case len(rows) == 0:
			return 0, grain.ErrChanged
		case int64(rows[0].End) > r.GetFromOffset() && rows[0].Page >= int(r.GetFromPage()):
			high = middle
		default:
			low = middle + 1
		}
	}
	return low, nil
}

// getText returns a range of a document's extracted text.
func (g *kbGrain) getText(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetGetText()
	d, err := g.findDocument(wire.ResourceID(r.GetName()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	reply := func(out *granaryv1.GetDocumentTextResponse) *nodev1.KnowledgeBaseReply {
		if wantsMarkdown(r) {
			out.Format = r.GetFormat()
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Text{Text: out}}
	}
	v := readableVersion(m, d, r.GetVersion())
	live := cmp.Or(d.FormerContent(v).Live, d.Live)
	if v != 0 && (live == nil || live.Version != v) {
		if rows, ok := g.texts.find(d.ID, v); ok {
			g.reply(c, reply(textPart(rows, v, d.Content.MediaType, r)))
			return
		}
	}
	if live == nil || live.Chunks == 0 {
		g.reply(c, reply(&granaryv1.GetDocumentTextResponse{Offset: r.GetOffset()}))
		return
	}
	g.readAsync(c, func(ctx context.Context, scope journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		rows, err := readTextChunks(ctx, g.cfg.Chunks, scope, live, r)
		if err != nil {
			return nil, err
		}
		return reply(textPart(rows, live.Version, live.MediaType, r)), nil
	})
}

// textPageChunks is how many chunks are read at a time for a text range.
const textPageChunks = 200

func textLimit(r *granaryv1.GetDocumentTextRequest) int { return int(cmp.Or(r.GetMaxBytes(), 64<<10)) }

// readTextChunks reads the chunks that cover a text range, and the last chunk, which gives the total length.
func readTextChunks(ctx context.Context, store journal.ChunkStore, scope journal.Scope, live *kb.Live, r *granaryv1.GetDocumentTextRequest) (rows []journal.Chunk, err error) {
	next, last := 0, live.Chunks-1
	if live.Chunks > textPageChunks {
		from := &granaryv1.ListChunksRequest_FromOffset{FromOffset: r.GetOffset()}
		if next, err = firstOrdinal(ctx, store, scope, live, &granaryv1.ListChunksRequest{From: from}); err != nil {
			return nil, err
		}
	}
	for next = min(next, last); next <= last; {
		page, err := store.Chunks(ctx, scope, live.Attempt, next-1, textPageChunks)
		if err != nil {
			return nil, err
		}
		if len(page) != min(textPageChunks, live.Chunks-next) || page[len(page)-1].Ordinal != next+len(page)-1 {
			return nil, grain.ErrChanged
		}
		rows, next = append(rows, page...), next+len(page)
		if int64(rows[len(rows)-1].End)-r.GetOffset() >= int64(textLimit(r)) {
			next = max(next, last)
		}
	}
	return rows, nil
}

// textPart cuts the requested range out of a document's chunks.
func textPart(rows []journal.Chunk, version int64, mediaType string, r *granaryv1.GetDocumentTextRequest) *granaryv1.GetDocumentTextResponse {
	out := &granaryv1.GetDocumentTextResponse{Offset: r.GetOffset(), Version: version}
	if len(rows) > 0 {
		out.TotalBytes = int64(rows[len(rows)-1].End)
	}
	if out.GetOffset() >= out.GetTotalBytes() {
		return out
	}
	offset, limit := int(out.GetOffset()), textLimit(r)
	if wantsMarkdown(r) {
		rows = wholeChunks(rows, offset, limit)
		limit = rows[len(rows)-1].End - offset
	}
	out.Text = assembleText(rows, offset, limit)
	for out.Text != "" && !utf8.RuneStart(out.Text[0]) { // an offset inside a character moves to the next one
		out.Text, out.Offset = out.Text[1:], out.Offset+1
	}
	if end := out.GetOffset() + int64(len(out.GetText())); end < out.GetTotalBytes() {
		out.NextOffset = end
	}
	if wantsMarkdown(r) {
		out.Text = markdown.Render(markdown.Part{MediaType: mediaType, Text: out.GetText(), Offset: int(out.GetOffset()), Chunks: storeio.PipelineChunks(rows)})
	}
	return out
}

func wantsMarkdown(r *granaryv1.GetDocumentTextRequest) bool {
	return r.GetFormat() == granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN
}

// wholeChunks returns the chunks that end within limit bytes after offset, and at least one. The last of
// rows must end after offset.
func wholeChunks(rows []journal.Chunk, offset, limit int) []journal.Chunk {
	rows = rows[slices.IndexFunc(rows, func(c journal.Chunk) bool { return c.End > offset }):]
	n := 1
	for n < len(rows) && rows[n].End <= offset+limit {
		n++
	}
	return rows[:n]
}

// assembleText reconstructs up to limit bytes of extracted text from chunks. Gaps between chunks become whitespace.
func assembleText(rows []journal.Chunk, offset, limit int) string {
	var b strings.Builder
	at := offset
	for _, c := range rows {
		if c.End <= at {
			continue
		}
		if b.Len() >= limit {
			break
		}
		for ; at < c.Start && b.Len() < limit; at++ {
			b.WriteByte(gapByte(c.Start - at))
		}
		if at >= c.Start {
			b.WriteString(c.Text[max(0, len(c.Text)-(c.End-at)):]) // without the overlap
			at = c.End
		}
	}
	text := b.String()
	if len(text) > limit {
		text = text[:limit]
	}
	// Never end inside a character.
	for len(text) > 0 && !utf8.ValidString(text[max(0, len(text)-utf8.UTFMax):]) && !utf8.RuneStart(text[len(text)-1]) {
		text = text[:len(text)-1]
	}
	if r, size := utf8.DecodeLastRuneInString(text); r == utf8.RuneError && size == 1 {
		text = text[:len(text)-1]
	}
	return text
}

// gapByte fills a gap so that it ends with an empty line.
func gapByte(remaining int) byte {
	if remaining <= 2 {
		return '\n'
	}
	return ' '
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

// keeper returns a function that caches the replaced version, or nil if the change replaced none. The function
// must run off the mailbox, before the chunks are deleted.
func (t *previousTexts) keeper(b *base, before, after *kb.Document) func(context.Context) {
	if b.cfg.Cache == nil || before == nil || after == nil || before.Live == nil || after.Live == nil ||
		before.Live.Chunks == 0 || before.Live.Version == after.Live.Version {
		return nil
	}
	if t.group == nil || t.group.Dropped() {
		t.group = b.cfg.Cache.Group(cache.Answers, b.ID().Tenant, b.ID().ID)
	}
	texts, scope, id, replaced := t.group, b.scope(), before.ID, before.Live
	return func(ctx context.Context) {
		rows, err := storeio.ReadChunks(ctx, b.cfg.Chunks, scope, replaced.Attempt)
		if err != nil || len(rows) != replaced.Chunks { // best effort: the chunks are deleted anyway
			return
		}
		size := 0
		for i := range rows {
			size += len(rows[i].Text) + chunkOverhead
		}
		if size <= maxPreviousTextBytes {
			texts.Put(rows, size, id, strconv.FormatInt(replaced.Version, 10))
		}
	}
}

func (t *previousTexts) find(id string, version int64) ([]journal.Chunk, bool) {
	return cache.Find(t.group, func([]journal.Chunk) bool { return true }, id, strconv.FormatInt(version, 10))
}
