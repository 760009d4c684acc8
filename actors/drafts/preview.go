package drafts

import (
	"cmp"
	"context"
	"time"
	"unicode/utf8"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Preview returns the extracted text and a page of the chunks of one source.
func (r *Reader) Preview(ctx context.Context, q *granaryv1.PreviewDraftRequest) (*nodev1.KnowledgeBaseReply, error) {
	at, ok := wire.ParsePageToken(q.GetPageToken(), "p", 0)
	if !ok {
		return nil, wire.PageTokenError()
	}
	s, parsed, err := r.awaitSource(ctx, ID(q.GetName()), wire.ResourceID(q.GetName()))
	if err != nil {
		return nil, err
	}
	opt, err := r.chunkOptions(s)
	if err != nil {
		return nil, err
	}
	chunks, err := r.split(ctx, s, parsed, opt)
	if err != nil {
		return nil, err
	}
	out := &granaryv1.PreviewDraftResponse{
		Source:     r.sourceProto(ID(q.GetName()), s),
		ChunkCount: int32(len(chunks)),
		Text:       sliceText(parsed.Text, q.GetTextOffset(), int(q.GetTextBytes())),
		Chunking: wire.ConfigProto(settings.Config{Chunking: settings.ChunkingConfig{
			TargetWords:      &opt.TargetWords,
			MaxWords:         &opt.MaxWords,
			OverlapSentences: &opt.OverlapSentences,
		}}).GetChunking(),
	}
	from := min(int(at), len(chunks))
	to := min(from+wire.PageSize(q.GetPageSize(), 500), len(chunks))
	for _, c := range chunks[from:to] {
		out.Chunks = append(out.Chunks, &granaryv1.Chunk{
			Ordinal:  int32(c.Ordinal),
			Text:     c.Text,
			Start:    int64(c.Start),
			End:      int64(c.End),
			Page:     int32(c.Page),
			Headings: c.Headings,
			Language: c.Language,
			Figure:   wire.FigureProto(c.Layout),
			Time:     wire.TimeProto(c.Layout),
		})
		out.WordCounts = append(out.WordCounts, int32(chunk.Words(c.Text)))
	}
	if to < len(chunks) {
		out.NextPageToken = wire.FormatPageToken("p", int64(to))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftPreview{DraftPreview: out}}, nil
}

// awaitSource returns a source with its parsed text. It returns a retryable error if reading takes too
// long.
func (r *Reader) awaitSource(ctx context.Context, draft, id string) (*kb.DraftSource, *pipeline.Parsed, error) {
	unlock, err := r.lock(ctx)
	if err != nil {
		return nil, nil, err
	}
	d, err := r.find(ctx, draft)
	var s *kb.DraftSource
	if err == nil {
		s, err = d.Without(r.hides).Find(id)
	}
	unlock()
	if err != nil {
		return nil, nil, err
	}
	x := r.startReading(draft, s)
	timeout := time.NewTimer(readTimeout(ctx))
	defer timeout.Stop()
	select {
	case <-x.done:
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	case <-timeout.C:
		return nil, nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonDraftReading,
			"the source is still being read; try again").After(time.Second)
	}
	if x.err != nil {
		return nil, nil, x.err
	}
	if e := x.source.Reading.Error; e != nil {
		return nil, nil, apierror.Errorf(
			apierror.CodeFailedPrecondition,
			apierror.ReasonDraftUnreadable,
			"%s cannot be read: %s",
			cmp.Or(x.source.Name, "the source"),
			e.Message,
		).With(
			"cause",
			e.Reason,
		)
	}
	return x.source, x.parsed, nil
}

// sliceText returns at most limit bytes of text from offset, without splitting a character.
func sliceText(text string, offset int64, limit int) string {
	if offset >= int64(len(text)) {
		return ""
	}
	from := int(offset)
	for from < len(text) && !utf8.RuneStart(text[from]) {
		from++
	}
	return clip.Bytes(text[from:], limit)
}
