package ocr

import (
	"image"
	"strings"

	"granary.dev/granary/internal/pipeline/parse"
)

// serviceWord is a word in the response of a service.
type serviceWord struct {
	Text string    `json:"text"`
	Box  []float64 `json:"box"` // left, top, right, bottom, in pixels
}

// placedWords numbers the lines of words in reading order. It returns nil if a word has no valid box.
func placedWords(words []serviceWord) (out []parse.Word) {
	const largest = 1 << 20
	for _, w := range words {
		if len(w.Box) != 4 || min(w.Box[0], w.Box[1]) < -largest || max(w.Box[2], w.Box[3]) > largest ||
			w.Box[0] > w.Box[2] ||
			w.Box[1] > w.Box[3] {
			return nil
		}
		next := parse.Word{
			Text: strings.Join(strings.Fields(w.Text), " "),
			Box:  image.Rect(int(w.Box[0]), int(w.Box[1]), int(w.Box[2]), int(w.Box[3])),
		}
		if next.Text == "" {
			continue
		}
		if len(out) > 0 {
			last := out[len(out)-1]
			overlap := min(last.Box.Max.Y, next.Box.Max.Y) - max(last.Box.Min.Y, next.Box.Min.Y)
			if next.Line = last.Line; 2*overlap < min(last.Box.Dy(), next.Box.Dy()) {
				next.Line++
			}
		}
		out = append(out, next)
	}
	return out
}
