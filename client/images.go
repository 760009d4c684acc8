package client

import (
	"context"
	"errors"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Passage is a part of a document: a [*granaryv1.Hit] or a [*granaryv1.Citation].
type Passage interface {
	GetDocument() string
	GetVersion() int64
	GetStart() int64
	GetEnd() int64
	GetPage() int32
	GetFigure() *granaryv1.Figure
}

// ErrNoImage is the error of [KB.Image] for a passage that has neither a figure nor a page.
var ErrNoImage = errors.New("the passage has neither a figure nor a page")

// Image returns the figure of a passage as a PNG or JPEG file or, if it has none, its page. The edit functions can set
// the size, or the user whose permissions apply.
func (k *KB) Image(
	ctx context.Context,
	p Passage,
	edit ...func(*granaryv1.GetImageRequest),
) (*granaryv1.GetImageResponse, error) {
	request := &granaryv1.GetImageRequest{Name: p.GetDocument(), Version: p.GetVersion()}
	switch {
	case p.GetFigure() != nil:
		request.FigureId = p.GetFigure().GetId()
	case p.GetPage() > 0:
		request.Page = p.GetPage()
	default:
		return nil, ErrNoImage
	}
	return k.getImage(ctx, request, edit)
}

// PageImage returns a page of a PDF or image file as a PNG or JPEG file. Pages count from 1.
func (k *KB) PageImage(
	ctx context.Context,
	id string,
	page int32,
	edit ...func(*granaryv1.GetImageRequest),
) (*granaryv1.GetImageResponse, error) {
	return k.getImage(ctx, &granaryv1.GetImageRequest{Name: k.name(id), Page: page}, edit)
}

func (k *KB) getImage(
	ctx context.Context,
	request *granaryv1.GetImageRequest,
	edit []func(*granaryv1.GetImageRequest),
) (*granaryv1.GetImageResponse, error) {
	for _, change := range edit {
		change(request)
	}
	return Call(ctx, k.client.docs.GetImage, request)
}

// Boxes returns where a passage of a PDF or image file is on its page: a box for each line, and one for its figure.
func (k *KB) Boxes(
	ctx context.Context,
	p Passage,
	edit ...func(*granaryv1.LocatePassageRequest),
) ([]*granaryv1.PageBox, error) {
	request := &granaryv1.LocatePassageRequest{
		Name:    p.GetDocument(),
		Version: p.GetVersion(),
		Start:   p.GetStart(),
		End:     p.GetEnd(),
	}
	for _, change := range edit {
		change(request)
	}

	answer, err := Call(ctx, k.client.docs.LocatePassage, request)
	return answer.GetBoxes(), err
}
