// Package kbimages returns images of a document's pages and figures, and the boxes of its passages.
//
// Authority: none. The knowledge base decides which source a caller may read. Each call renders from that source in
// a sandbox, and nothing is stored or cached, so there is nothing to erase or to check against access rules later.
package kbimages

import (
	"context"
	"errors"
	"io"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Source is a file to render.
type Source struct {
	Tenant, Name, MediaType string
	// Open returns the file and its size. It is called when a worker is free, so that waiting calls hold nothing.
	Open func() (io.ReadCloser, int64, error)
}

// Engine renders sources in a sandbox. The faults of a source are [*pipeline.Error].
type Engine interface {
	Render(ctx context.Context, s Source, r pipeline.ImageRequest) (pipeline.Image, error)
	Locate(ctx context.Context, s Source, passages []pipeline.Passage) ([]pipeline.PageBox, error)
}

// Config is what the knowledge bases of a node share. It must not be copied.
type Config struct {
	Engine Engine
	Blobs  storeapi.BlobStore
	Chunks storeapi.ChunkStore

	calls callLimit
}

// Reader serves one call about one version of a document.
type Reader struct {
	*Config
	Tenant string
	Name   string // of the document's file
	Blob   string
	Live   *kb.Live
	Scoped bool // the caller has a scoped token or a public key
}

// Image returns the image that a request asks for. Rejections are [*apierror.Error].
func (r *Reader) Image(ctx context.Context, req *granaryv1.GetImageRequest) (*granaryv1.GetImageResponse, error) {
	request, err := r.imageRequest(req)
	if err != nil {
		return nil, err
	}

	done, err := r.calls.admit(r.Tenant, r.Scoped)
	if err != nil {
		return nil, err
	}
	defer done()

	img, err := r.Engine.Render(ctx, r.source(ctx), request)
	if err != nil {
		return nil, explain(err)
	}
	return &granaryv1.GetImageResponse{
		Data:      img.Data,
		MediaType: img.MediaType,
		Width:     int32(img.Width),
		Height:    int32(img.Height),
		Version:   r.Live.Version,
	}, nil
}

func (r *Reader) imageRequest(req *granaryv1.GetImageRequest) (pipeline.ImageRequest, error) {
	region := req.GetRegion()
	out := pipeline.ImageRequest{
		FigureID: req.GetFigureId(),
		Page:     int(req.GetPage()),
		Region: pipeline.Box{
			Left:   region.GetLeft(),
			Top:    region.GetTop(),
			Right:  region.GetRight(),
			Bottom: region.GetBottom(),
		},
		MaxSize: int(req.GetMaxSize()),
	}

	switch {
	case (out.FigureID == "") == (out.Page == 0):
		return out, apierror.InvalidField("page", "or figure_id must be set, but not both")
	case region != nil && out.Page == 0:
		return out, apierror.InvalidField("region", "needs a page")
	case region != nil && !out.Region.IsValid():
		return out, apierror.InvalidField("region", "must have right greater than left, and bottom greater than top")
	case out.Page > 0:
		return out, r.checkHasPages()
	}
	return out, nil
}

// checkHasPages rejects the formats whose layout depends on the program that shows them.
func (r *Reader) checkHasPages() error {
	mediaType := r.Live.MediaType
	if mediaType == "application/pdf" || strings.HasPrefix(mediaType, "image/") {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNoPages,
		"Only PDFs and image files have pages that can be shown. This document is %s.", mediaType)
}

func (r *Reader) source(ctx context.Context) Source {
	return Source{
		Tenant:    r.Tenant,
		Name:      r.Name,
		MediaType: r.Live.MediaType,
		Open: func() (io.ReadCloser, int64, error) {
			body, info, err := r.Blobs.OpenBlob(ctx, r.Tenant, r.Blob)
			return body, info.Size, err
		},
	}
}

// explain converts the faults of a source into errors of the API.
func explain(err error) error {
	if errors.Is(err, storeapi.ErrNotFound) {
		return grain.ErrChanged
	}
	e, ok := errors.AsType[*pipeline.Error](err)
	if !ok {
		return err
	}

	code, reason := apierror.CodeFailedPrecondition, apierror.ReasonImageUnreadable
	switch {
	case e.Retryable:
		code, reason = apierror.CodeUnavailable, apierror.ReasonUnavailable
	case e.Reason == pipeline.ReasonNoPages:
		reason = apierror.ReasonNoPages
	case e.Reason == pipeline.ReasonImageNotFound:
		code, reason = apierror.CodeNotFound, apierror.ReasonImageNotFound
	case e.Reason == pipeline.ReasonImageTooLarge:
		reason = apierror.ReasonImageTooLarge
	}
	return apierror.Errorf(code, reason, "The document cannot be shown: %s.", e.Message)
}
