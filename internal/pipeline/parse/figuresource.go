package parse

import (
	"slices"

	"granary.dev/granary/internal/picturelink"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// figureSource returns the picture file of a figure in a Word document, a presentation, a web page or Markdown.
// It returns nil if the source has no picture with that id. The source is searched, not parsed.
func figureSource(j *core.Job, k core.Kind, id string) ([]byte, error) {
	switch k {
	case core.KindDOCX, core.KindPPTX:
		return j.Zip.ReadPicture(id)

	case core.KindHTML, core.KindMarkdown:
		raw, err := j.ReadAll()
		if err != nil {
			return nil, err
		}

		// Only a page in UTF-16 needs decoding, because Base64 is the same in all other encodings.
		page := string(raw)
		if slices.Contains(j.Head, 0) {
			page = core.DecodeText(raw, j.DeclaredCharset(k, raw)).Text
		}
		for data := range picturelink.DataURLs(page) {
			if core.PictureID(data) == id {
				return data, nil
			}
		}
	}
	return nil, nil
}
