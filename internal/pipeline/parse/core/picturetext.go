package core

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"maps"
	"slices"

	"granary.dev/granary/internal/pipeline"
)

// PictureOptions says how an embedded picture is read.
type PictureOptions struct {
	Shown pipeline.Box // the part that the document shows; zero means all of it

	// OnlyWarn is for readers that do not know whether a picture is cropped or deleted. Its text may be meant to be
	// hidden, so a scan causes a warning instead.
	OnlyWarn bool
	// OnlyScans skips an illustration.
	OnlyScans bool
}

// MayShowText reports whether a picture has enough pixels for a few legible lines.
func MayShowText(size image.Point) bool {
	const minPixels = 200 * 200
	return int64(size.X)*int64(size.Y) >= minPixels
}

// MayDecode counts an embedded picture, and reports whether there is time to decode it.
func (j *Job) MayDecode(size image.Point) bool {
	const maxPixels = 400_000_000 // about 15 seconds

	j.Inspection.add(size)
	return j.Inspection.Pixels <= maxPixels
}

// PictureText returns the text and the warnings of a picture in the source. A photo, a logo and anything that is no
// picture have neither. It fails only if the whole parse must.
func (j *Job) PictureText(data []byte, options PictureOptions) (*pipeline.Parsed, error) {
	if PictureType(data) == "" || !MayShowText(pixelsOf(bytes.NewReader(data))) {
		return &pipeline.Parsed{}, nil
	}
	if err := j.CheckContext(); err != nil {
		return nil, err
	}

	inner := *j
	inner.In.Data, inner.In.Size = bytes.NewReader(data), int64(len(data))
	inner.Depth, inner.Picture = j.Depth+1, options

	out, err := inner.Run(KindPicture)
	if e, ok := errors.AsType[*pipeline.Error](err); ok && !e.Retryable {
		return &pipeline.Parsed{Warnings: []string{"not checked for text: " + e.Message}}, nil
	}
	return out, err
}

// ReadTexts reads the pictures of a Word document or presentation that show text, each once. [Pictures.AddFigures]
// then inserts that text.
func (p *Pictures) ReadTexts(j *Job, doc *pipeline.Parsed) error {
	pagesByWarning := map[string][]int{}
	textBytes, blocks := len(doc.Text), len(doc.Blocks)

	// If the last picture would stay unchecked, the file gets its warning anyway, so none is decoded.
	candidates := p.withRoomForText()
	beforeLast := *j.Inspection
	for _, i := range candidates[:max(len(candidates)-1, 0)] {
		beforeLast.add(p.Uses[i].Pixels)
	}

	for _, i := range candidates {
		use := p.Uses[i]
		text := &pipeline.Parsed{Warnings: []string{"not checked for text: the image is corrupt"}}
		if j.SkipsPictures(beforeLast) || j.SkipsPictures(*j.Inspection) {
			text.Warnings = []string{UncheckedPicture}
		} else if data, err := j.Zip.ReadPicture(use.ID); err == nil {
			options := PictureOptions{Shown: ShownPart(use.ID), OnlyScans: j.In.Scan.OnlyScans}
			if text, err = j.PictureText(data, options); err != nil {
				return err
			}
		}
		for _, warning := range text.Warnings {
			pagesByWarning[warning] = append(pagesByWarning[warning], use.Page)
		}
		if len(text.Blocks) == 0 {
			continue
		}

		p.Uses[i].text = text
		p.textBytes += len(text.Text) + len(blockSeparator)
		p.textBlocks += len(text.Blocks)
		if textBytes+p.textBytes > j.Limits.TextBytes || blocks+p.textBlocks > j.Limits.Blocks {
			return TextTooLarge(j.Limits)
		}
	}

	for _, warning := range slices.Sorted(maps.Keys(pagesByWarning)) {
		doc.Warnings = append(doc.Warnings, namePictures(pagesByWarning[warning])+": "+warning)
	}
	return nil
}

// withRoomForText returns the index of the first use of each picture that is large enough to show text.
func (p *Pictures) withRoomForText() (indexes []int) {
	seen := map[string]bool{}
	for i, use := range p.Uses {
		if !seen[use.ID] && use.IsLarge() && MayShowText(use.Pixels) {
			seen[use.ID] = true
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// namePictures names pictures by their pages, which are 0 in a format without any.
func namePictures(pages []int) string {
	name := "an image"
	if len(pages) > 1 {
		name = fmt.Sprintf("%d images", len(pages))
	}
	if pages[0] > 0 {
		name += " on " + pipeline.PageNumbers(pages)
	}
	return name
}

// addPictureText appends the text of a picture, if it has any. Its headings open no sections of the document.
func (w *figureWriter) addPictureText(use PictureUse) {
	if use.text == nil {
		return
	}
	if w.text.Len() > 0 {
		w.text.WriteString(blockSeparator)
	}

	for _, b := range use.text.Blocks {
		if b.Kind == pipeline.BlockHeading {
			b.Kind, b.Level = pipeline.BlockParagraph, 0
		}
		if b.Header > 0 {
			b.Header += w.text.Len()
		}
		b.Start += w.text.Len()
		b.End += w.text.Len()
		b.Page = use.Page
		w.blocks = append(w.blocks, b)
	}
	w.text.WriteString(use.text.Text)
}
