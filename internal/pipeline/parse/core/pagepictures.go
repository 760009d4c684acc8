package core

import (
	"image"
	"strconv"
	"strings"
)

// FindsFigures reports whether pictures become figures. Those of attachments and embedded files do not, because
// they could not be found again from the id alone.
func (j *Job) FindsFigures() bool { return j.Depth == 0 }

// LinkedPicture returns the picture that a link of a web page or of Markdown refers to. It reports false unless
// the picture is part of the source: nothing is fetched.
func (j *Job) LinkedPicture(target string) (EmbeddedPicture, bool) {
	if !j.FindsFigures() {
		return EmbeddedPicture{}, false
	}
	if known, ok := j.linkedPictures[target]; ok {
		return known, true
	}

	data := j.attachments.Picture(target)
	if data == nil {
		return EmbeddedPicture{}, false
	}
	if j.linkedPictures == nil {
		j.linkedPictures = map[string]EmbeddedPicture{}
	}
	j.linkedPictures[target] = InspectPicture(data)
	return j.linkedPictures[target], true
}

// ScaledTo returns the size at which HTML shows the picture, given its width and height in pixels. A length that
// is missing or has another unit follows from the other one. Without both, the result is zero.
func (p EmbeddedPicture) ScaledTo(width, height string) image.Point {
	const maxLength = 1 << 15

	pixels := func(length string) int {
		n, err := strconv.ParseFloat(strings.TrimSuffix(strings.TrimSpace(length), "px"), 64)
		if valid := err == nil && n > 0; !valid {
			return 0
		}
		return int(min(n, maxLength))
	}
	size := image.Pt(pixels(width), pixels(height))

	switch {
	case size.X > 0 && size.Y == 0:
		size.Y = size.X * max(p.Pixels.Y, 1) / max(p.Pixels.X, 1)
	case size.Y > 0 && size.X == 0:
		size.X = size.Y * max(p.Pixels.X, 1) / max(p.Pixels.Y, 1)
	}
	return size
}
