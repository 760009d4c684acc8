package kbgrain

import (
	"context"
	"strconv"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// assemble rebuilds the extracted text between two byte offsets from its
// chunks. What lies between chunks is white space, given back as such.
func assemble(rows []journal.Chunk, offset, limit int) string {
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
			b.WriteString(c.Text[max(0, len(c.Text)-(c.End-at)):]) // without what it repeats
			at = c.End
		}
	}
	text := b.String()
	if len(text) > limit {
		text = text[:limit]
	}
	// Never end inside a rune.
	for len(text) > 0 && !utf8.ValidString(text[max(0, len(text)-utf8.UTFMax):]) && !utf8.RuneStart(text[len(text)-1]) {
		text = text[:len(text)-1]
	}
	if r, size := utf8.DecodeLastRuneInString(text); r == utf8.RuneError && size == 1 {
		text = text[:len(text)-1]
	}
	return text
}

// gapByte shows a gap as an empty line before the next chunk.
func gapByte(left int) byte {
	if left <= 2 {
		return '\n'
	}
	return ' '
}

// Whoever found something in a document may want to read on a minute later, when the document
// has a new version. So the text of the former one stays in the node's cache for as long as
// that keeps things. Nothing depends on it: when it is not there, the text of today is read.

// maxFormerBytes is the most text of one version that is kept so.
const maxFormerBytes = 1 << 20

// chunkOverhead is about what a chunk takes beside its text.
const chunkOverhead = 256

// formerTexts are those of this knowledge base. They end with any deletion.
func (g *kbGrain) formerTexts() *cache.Group {
	if g.former == nil || g.former.Dropped() {
		g.former = g.cfg.Cache.Group(cache.Answers, g.ID().Tenant, g.ID().ID)
	}
	return g.former
}

// forgetFormer makes sure that no text stays of what is being deleted.
func (g *kbGrain) forgetFormer() {
	g.former.End()
	g.former = nil
}

// keepFormer gives what keeps the text of a version that another one replaced. It runs beside
// the mailbox, before the chunks go. nil: none was replaced.
func (g *kbGrain) keepFormer(before, after *kb.Document) func(context.Context) {
	if g.cfg.Cache == nil || before == nil || after == nil || before.Live == nil || after.Live == nil ||
		before.Live.Chunks == 0 || before.Live.Version == after.Live.Version {
		return nil
	}
	texts, scope, id, was := g.formerTexts(), g.scope(), before.ID, before.Live
	return func(ctx context.Context) {
		rows, err := storeio.ReadChunks(ctx, g.cfg.Chunks, scope, was.Attempt)
		if err != nil || len(rows) != was.Chunks { // the chunks go all the same
			return
		}
		size := 0
		for i := range rows {
			size += len(rows[i].Text) + chunkOverhead
		}
		if size <= maxFormerBytes {
			texts.Keep(rows, size, id, strconv.FormatInt(was.Version, 10))
		}
	}
}

// formerText finds the text of a version that was replaced a moment ago.
func (g *kbGrain) formerText(id string, version int64) ([]journal.Chunk, bool) {
	return cache.Find(g.former, func([]journal.Chunk) bool { return true }, id, strconv.FormatInt(version, 10))
}

// textPart is the part of a text that is asked for.
func textPart(rows []journal.Chunk, version int64, r *granaryv1.GetDocumentTextRequest) *granaryv1.GetDocumentTextResponse {
	out := &granaryv1.GetDocumentTextResponse{Offset: r.GetOffset(), Version: version}
	if len(rows) > 0 {
		out.TotalBytes = int64(rows[len(rows)-1].End)
	}
	if out.GetOffset() < out.GetTotalBytes() {
		out.Text = assemble(rows, int(out.GetOffset()), textLimit(r))
		for out.Text != "" && !utf8.RuneStart(out.Text[0]) { // from inside a character: the next one
			out.Text, out.Offset = out.Text[1:], out.Offset+1
		}
	}
	return out
}
