package sandbox

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/tracing"
)

// maxImageBytes is more than a JPEG of noise takes at [pipeline.MaxImageSize].
const maxImageBytes = 24 << 20

// viewFrame is what a job asks for instead of a parse: images, or else the boxes of passages.
type viewFrame struct {
	Images   []pipeline.ImageRequest `json:"images,omitempty"`
	Passages []pipeline.Passage      `json:"passages,omitempty"`
}

// view is the result of such a job.
type view struct {
	images []pipeline.Rendered
	boxes  []pipeline.PageBox
}

// Render renders images of a source in a worker, and returns a result for each request. It fails like [Pool.Parse],
// but with IMAGE_TOO_LARGE at the limits of memory and CPU time.
func (p *Pool) Render(ctx context.Context, r Request, images []pipeline.ImageRequest) ([]pipeline.Rendered, error) {
	if len(images) == 0 || len(images) > pipeline.MaxImagesPerJob {
		return nil, fmt.Errorf("render: %d images were requested", len(images))
	}
	r.view = &viewFrame{Images: images}
	v, err := p.runView(ctx, "render", r)
	return v.images, err
}

// Locate finds the lines of passages on the pages of a source, in a worker. It fails like [Pool.Render].
func (p *Pool) Locate(ctx context.Context, r Request, passages []pipeline.Passage) ([]pipeline.PageBox, error) {
	r.view = &viewFrame{Passages: passages}
	v, err := p.runView(ctx, "locate", r)
	return v.boxes, err
}

func (p *Pool) runView(ctx context.Context, spanName string, r Request) (_ view, err error) {
	ctx, span := tracing.Start(ctx, spanName)
	span.SetInt("source.bytes", int(r.Size))
	defer func() { span.End(pipeline.FailureOf(err)) }()

	if err := p.enter(); err != nil {
		return view{}, err
	}
	defer p.users.Done()

	// A source can be read only once, so it stays loaded if the job must wait for the PDF module.
	unload := func() {}
	defer func() { unload() }()

	var a answer
	err = p.withWorker(ctx, r, func(*claim) (err error) {
		if r.Load != nil {
			loaded, err := r.Load(&r)
			if err != nil {
				return err
			}
			r.Load, unload = nil, loaded
		}

		r.scan = p.newScan(r, nil)
		a, err = p.run(ctx, r)
		return asRenderError(err)
	})
	return a.view, err
}

// asRenderError restates the limits that a worker has exceeded, whose errors speak of parsing.
func asRenderError(err error) error {
	e, ok := errors.AsType[*pipeline.Error](err)
	switch {
	case !ok:
		return err
	case e.Reason == parse.ReasonOutOfMemory:
		return parseError(pipeline.ReasonImageTooLarge, "rendering it takes too much memory", false, err)
	case e.Reason == parse.ReasonTimeout && e.Retryable:
		return parseError(parse.ReasonTimeout, "rendering it has timed out", true, err)
	case e.Reason == parse.ReasonTimeout:
		return parseError(pipeline.ReasonImageTooLarge, "rendering it takes too much CPU time", false, err)
	}
	return err
}

// viewer is the part of [parse.Parser] that such jobs use.
type viewer interface {
	Render(context.Context, parse.Input, []pipeline.ImageRequest) ([]pipeline.Rendered, error)
	Locate(context.Context, parse.Input, []pipeline.Passage) ([]pipeline.PageBox, error)
}

// run is the worker's side of a job.
func (f *viewFrame) run(ctx context.Context, with viewer, in parse.Input) (v view, err error) {
	if len(f.Images) > 0 {
		v.images, err = with.Render(ctx, in, f.Images)
	} else {
		v.boxes, err = with.Locate(ctx, in, f.Passages)
	}
	return v, err
}

// writeView sends a result: the header, the boxes, and for each image its error, or null and then its file.
func writeView(w io.Writer, id uint64, v view) error {
	if err := errors.Join(writeJSON(w, answerFrame{ID: id}), writeJSON(w, v.boxes)); err != nil {
		return err
	}

	for _, r := range v.images {
		var err error
		if r.Err != nil {
			err = writeJSON(w, toErrorFrame(r.Err))
		} else {
			err = errors.Join(writeJSON(w, nil), writeFrame(w, r.Data))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readView is [readAnswer] for a job with a [viewFrame].
func readView(r io.Reader, j jobFrame, asked func(pages int) (failed, broken error)) (a answer) {
	header, failed, broken := readHeader(r, j.ID, j.Limits, asked)
	switch {
	case broken != nil:
		return answer{failed: failed, broken: broken}
	case header.Error != nil:
		return answer{failed: header.Error.toError()}
	}

	if a.view.boxes, broken = readBoxes(r); broken != nil {
		return answer{broken: broken}
	}
	for range j.View.Images {
		rendered, err := readImage(r)
		if err != nil {
			return answer{broken: err}
		}
		a.view.images = append(a.view.images, rendered)
	}
	return a
}

func readBoxes(r io.Reader) (boxes []pipeline.PageBox, err error) {
	const maxBoxesBytes = 16 << 20 // a box for each byte of the longest passage
	data, err := readFrame(r, maxBoxesBytes)
	if err != nil {
		return nil, err
	}

	isInvalid := func(b pipeline.PageBox) bool { return b.Page < 1 || !b.Box.IsValid() }
	if json.Unmarshal(data, &boxes) != nil || slices.ContainsFunc(boxes, isInvalid) {
		return nil, fmt.Errorf("%w: bad boxes", errProtocol)
	}
	return boxes, nil
}

// readImage takes an image's type and size from its header, so that not even a subverted worker can have another
// kind of file served.
func readImage(r io.Reader) (out pipeline.Rendered, err error) {
	var failure *errorFrame
	if err := readJSON(r, &failure); err != nil {
		return out, err
	}
	if failure != nil {
		return pipeline.Rendered{Err: failure.toError()}, nil
	}

	if out.Data, err = readFrame(r, maxImageBytes); err != nil {
		return out, err
	}

	var size image.Config
	switch out.MediaType = parse.PictureType(out.Data); out.MediaType {
	case pipeline.TypePNG:
		size, err = png.DecodeConfig(bytes.NewReader(out.Data))
	case pipeline.TypeJPEG:
		size, err = jpeg.DecodeConfig(bytes.NewReader(out.Data))
	}
	if longest := max(size.Width, size.Height); err != nil || longest == 0 || longest > pipeline.MaxImageSize {
		return out, fmt.Errorf("%w: bad image", errProtocol)
	}

	out.Width, out.Height = size.Width, size.Height
	return out, nil
}
