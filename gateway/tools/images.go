package tools

import (
	"context"
	"fmt"
	"time"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Images renders figures.
type Images interface {
	GetImage(context.Context, *v1.GetImageRequest) (*v1.GetImageResponse, error)
}

// Limits of the images in one result. Each costs a model about a thousand tokens.
const (
	maxImages = 3
	imageSize = 1024
	// maxImageBytes is for all of them. In Base64 they stay below 1 MB, the limit of some MCP clients.
	maxImageBytes = 700 << 10
	imagesTime    = 15 * time.Second
)

// Image is the picture of a figure among the hits of a result.
type Image struct {
	Label     string // says which passage it belongs to
	Data      []byte
	MediaType string
}

// figuresOf returns the pictures of the first hits that are figures. One that cannot be rendered is left out, because
// the text of its passage is still of use.
func (t *Set) figuresOf(ctx context.Context, hits []*v1.Hit) (images []Image) {
	if t.Images == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, imagesTime)
	defer cancel()

	tried, room := 0, maxImageBytes
	for i, hit := range hits {
		if hit.GetFigure() == nil || tried == maxImages {
			continue
		}
		tried++

		image, err := t.Images.GetImage(ctx, &v1.GetImageRequest{
			Name:     hit.GetDocument(),
			Version:  hit.GetVersion(),
			FigureId: hit.GetFigure().GetId(),
			MaxSize:  imageSize,
		})
		if err != nil || len(image.GetData()) > room {
			continue
		}

		room -= len(image.GetData())
		images = append(images, Image{
			Label:     fmt.Sprintf("The figure of passage %d (id: %s):", i+1, ID(hit)),
			Data:      image.GetData(),
			MediaType: image.GetMediaType(),
		})
	}
	return images
}
