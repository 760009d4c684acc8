package ingest

import (
	"context"

	"granary.dev/granary/internal/pipeline"
)

// Renderer renders the pages and figures of a source. Errors are *pipeline.Error.
type Renderer interface {
	// Render returns a result for each of at most [pipeline.MaxImagesPerJob] requests.
	Render(ctx context.Context, r ParseRequest, images []pipeline.ImageRequest) ([]pipeline.Rendered, error)
}

// renderImages renders images of the job's source, which is in a blob. The caller holds a slot, and yield is
// [ParseRequest.Yield].
func (j *Job) renderImages(
	ctx context.Context,
	blob string,
	images []pipeline.ImageRequest,
	yield func(wait func() error) error,
) ([]pipeline.Rendered, error) {
	body, info, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	return j.Pipeline.Renderer.Render(ctx, ParseRequest{
		Tenant:    j.Scope.Tenant,
		Name:      j.Doc.Name,
		MediaType: j.Doc.MediaType,
		Body:      body,
		Size:      info.Size,
		Yield:     yield,
	}, images)
}
