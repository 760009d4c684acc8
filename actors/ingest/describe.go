package ingest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/vision"
)

// Keys of the derived text. A figure's id leads to the hash of its picture, so that a reindex renders nothing. The
// hash leads to the description, so that equal pictures share one.
const (
	figureKey      = "figure/"
	descriptionKey = "description/"
)

// describeFigures adds descriptions to the figures of a parsed source, if the knowledge base wants them. The caller
// holds a slot, which yield frees while the LLM works.
//
// A failure of the LLM or an exhausted token limit becomes a warning, so that the document's text is searchable in
// any case. Each description is stored as soon as it arrives, and a later run asks only for the missing ones.
// Descriptions are not shared between documents: they repeat their context, which has its own access rule.
func (j *Job) describeFigures(
	ctx context.Context,
	parsed *pipeline.Parsed,
	blob string,
	yield func(func() error) error,
) error {
	if j.MaxDescriptions == 0 || j.Pipeline.Describer == nil {
		return nil
	}
	figures := distinctFigures(parsed)
	if len(figures) == 0 {
		return nil
	}

	store, err := j.openDerived(ctx, blob)
	if err != nil {
		return err
	}
	d := &describing{job: j, blob: blob, yield: yield, parsed: parsed, store: store, pictures: make(map[string]bool)}

	done := 0
	for batch := range slices.Chunk(figures, renderBatch) {
		j.reportStage(kb.StateParsing, float64(done)/float64(len(figures)))
		done += len(batch)

		pending, err := d.render(ctx, batch)
		if err == nil && len(pending) > 0 {
			err = yield(func() error { return callLLM(ctx, j, pending, d.describe) })
		}
		if err != nil {
			return err
		}
	}

	insertDescriptions(parsed, d.descriptionOf)
	if warning := d.warning(figures); warning != "" {
		// It goes first, because only so many warnings are stored.
		parsed.Warnings = slices.Insert(parsed.Warnings, 0, warning)
	}

	// Duplicates that were found after the last call are not saved yet.
	return store.Save(ctx)
}

// describing is the state of [Job.describeFigures].
type describing struct {
	job      *Job
	blob     string
	yield    func(func() error) error
	parsed   *pipeline.Parsed
	store    *derivedText
	pictures map[string]bool // hashes of those that count towards the limit

	llmFailures
}

// pendingPicture is a picture that needs a description.
type pendingPicture struct {
	hash string
	vision.Picture
}

// render returns the pictures of figure blocks that need a description, each once.
func (d *describing) render(ctx context.Context, blocks []int) ([]pendingPicture, error) {
	images, err := d.renderUndescribed(ctx, blocks)
	if err != nil {
		return nil, err
	}

	var pending []pendingPicture
	for _, block := range blocks {
		id := d.parsed.Blocks[block].Figure.ID
		image, isRendered := images[id]

		hash, isKnown := d.store.Get(figureKey + id)
		if isRendered {
			sum := sha256.Sum256(image.Data)
			hash, isKnown = hex.EncodeToString(sum[:]), true
			d.store.Put(figureKey+id, hash)
		}
		if !isKnown || d.pictures[hash] || d.isFull() {
			continue
		}

		d.pictures[hash] = true
		if _, isDescribed := d.store.Get(descriptionKey + hash); isRendered && !isDescribed {
			picture := pictureOf(d.parsed, block)
			picture.Title = strings.TrimSpace(d.job.Doc.Name + "\n" + picture.Title) // a picture file has only its name
			picture.Image = image
			pending = append(pending, pendingPicture{hash: hash, Picture: picture})
		}
	}
	return pending, nil
}

// renderUndescribed returns the images of the figure blocks that have no description and may get one, by figure id.
func (d *describing) renderUndescribed(
	ctx context.Context,
	blocks []int,
) (map[string]pipeline.Image, error) {
	var requests []pipeline.ImageRequest
	for _, block := range blocks {
		if id := d.parsed.Blocks[block].Figure.ID; d.storedDescription(id) == "" {
			requests = append(requests, pipeline.ImageRequest{FigureID: id, MaxSize: llm.ImageSize})
		}
	}
	if len(requests) == 0 || d.isStopped() || d.isFull() {
		return nil, nil
	}

	const unreadable = "a picture could not be rendered"
	rendered, err := d.job.renderImages(ctx, d.blob, requests, d.yield)
	if _, isSourcesFault := errors.AsType[*pipeline.Error](err); isSourcesFault && ctx.Err() == nil {
		d.record(&DescribeError{Cause: unreadable})
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	images := make(map[string]pipeline.Image)
	for i, r := range rendered {
		if r.Err != nil {
			d.failure = unreadable
			continue
		}
		images[requests[i].FigureID] = r.Image
	}
	return images, nil
}

func (d *describing) describe(ctx context.Context, p pendingPicture) error {
	if d.isStopped() {
		return nil
	}

	description, err := d.job.Pipeline.Describer.Describe(ctx, d.job.Scope.Tenant, p.Picture)
	if failure, ok := errors.AsType[*DescribeError](err); ok {
		d.record(failure)
		return nil
	}

	if err == nil {
		d.record(nil)
		d.store.Put(descriptionKey+p.hash, description)
		err = d.store.Save(ctx)
	}
	if err != nil {
		d.record(&DescribeError{}) // the run fails, so further descriptions would be paid for and lost
	}
	return err
}

func (d *describing) isFull() bool { return len(d.pictures) >= d.job.MaxDescriptions }

// storedDescription returns the description that this or an earlier run has stored for a figure, or "".
func (d *describing) storedDescription(id string) string {
	hash, _ := d.store.Get(figureKey + id)
	description, _ := d.store.Get(descriptionKey + hash)
	return description
}

// descriptionOf returns the description that a figure gets, or "".
func (d *describing) descriptionOf(id string) string {
	if hash, _ := d.store.Get(figureKey + id); !d.pictures[hash] {
		return "" // beyond the limit
	}
	return d.storedDescription(id)
}

// warning says why some figure blocks have no description. It returns "" if all have one.
func (d *describing) warning(blocks []int) string {
	missing := 0
	for _, block := range blocks {
		if d.descriptionOf(d.parsed.Blocks[block].Figure.ID) == "" {
			missing++
		}
	}

	count := fmt.Sprintf("no description for %d of %d figures", missing, len(blocks))
	switch {
	case missing == 0:
		return ""
	case d.failure == "":
		return fmt.Sprintf("%s, because figures.max_descriptions is %d", count, d.job.MaxDescriptions)
	}
	return fmt.Sprintf("%s, because %s; a reindex adds the missing ones", count, d.failure)
}
