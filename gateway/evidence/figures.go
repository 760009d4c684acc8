package evidence

import (
	"cmp"
	"context"
	"slices"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Images renders the pictures of documents.
type Images interface {
	GetImage(ctx context.Context, req *v1.GetImageRequest) (*v1.GetImageResponse, error)
}

// Figures returns the indexes of the hits that are figures, the best first. One that is only near a hit is not worth
// the tokens of an image.
func (e *Evidence) Figures() (indexes []int) {
	for i, h := range e.Hits[:len(e.Hits)-e.Optional] {
		if h.GetFigure() != nil &&
			!slices.ContainsFunc(indexes, func(o int) bool { return isSameFigure(h, e.Hits[o]) }) {
			indexes = append(indexes, i)
		}
	}

	// The hits of a whole document are in its order. Only the question's search says which of them matter.
	if e.Required > 0 {
		rank := func(index int) int {
			at := slices.IndexFunc(e.searched, func(o *v1.Hit) bool { return isSameFigure(e.Hits[index], o) })
			if at < 0 {
				return len(e.searched)
			}
			return at
		}
		slices.SortStableFunc(indexes, func(a, b int) int { return cmp.Compare(rank(a), rank(b)) })
	}
	return indexes
}

func isSameFigure(a, b *v1.Hit) bool {
	return a.GetDocument() == b.GetDocument() && a.GetFigure().GetId() == b.GetFigure().GetId()
}

// Image renders the figure of a hit, as the caller, with at most maxSize pixels on a side.
func (e *Evidence) Image(ctx context.Context, index, maxSize int) (*v1.GetImageResponse, error) {
	hit := e.Hits[index]
	return e.api.api.GetImage(ctx, &v1.GetImageRequest{
		Name:     hit.GetDocument(),
		Version:  hit.GetVersion(),
		FigureId: hit.GetFigure().GetId(),
		MaxSize:  int32(maxSize),
	})
}
