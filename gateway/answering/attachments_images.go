package answering

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// An attached picture goes with the first passage of its file, and shares the budget of images with the figures.

// figureMarker is the parser's text for a picture that has none.
const figureMarker = "[Figure]"

func hasOnlyImage(f *attachment.File) bool {
	return len(f.Chunks) == 1 && strings.TrimSpace(f.Chunks[0].Text) == figureMarker
}

// withImages puts the attached pictures before the figures of the knowledge base, those of the latest question first.
func (a Attachments) withImages(figures prompts.Figures, hits []*v1.Hit) prompts.Figures {
	var passages []int
	images := make(map[int]*attachment.Image)
	for _, f := range a.Files {
		at := slices.IndexFunc(hits, func(h *v1.Hit) bool { return h.GetAttachment() == f.ID })
		if f.Image != nil && at >= 0 {
			passages, images[at] = append(passages, at), f.Image
		}
	}

	load := func(ctx context.Context, passage int) (llm.Image, error) {
		if i := images[passage]; i != nil {
			return llm.Image{Data: i.Data, MediaType: i.MediaType, Width: i.Width, Height: i.Height}, nil
		}
		return figures.Load(ctx, passage)
	}
	return prompts.Figures{Passages: append(passages, figures.Passages...), Load: load}
}

// describeUnseen names the pictures that the LLM has not got. seen are positions in hits, counted from 1.
func (a Attachments) describeUnseen(hits []*v1.Hit, seen []int) (gaps []string) {
	for _, f := range a.Files {
		isOfFile := func(position int) bool { return hits[position-1].GetAttachment() == f.ID }

		switch {
		case slices.ContainsFunc(seen, isOfFile):
		case hasOnlyImage(f):
			gaps = append(gaps, fmt.Sprintf("The picture %q was left out: the language model did not get it.", f.Name))
		case f.Image != nil:
			gaps = append(gaps, fmt.Sprintf("Of the picture %q, only the text was read.", f.Name))
		}
	}
	return gaps
}
