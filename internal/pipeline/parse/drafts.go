package parse

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// frontMatterBytes holds the longest block of front matter, even in UTF-16.
const frontMatterBytes = 256 << 10

// addDraftMarks reads the marks of a draft in the other formats in which site generators accept front matter.
func addDraftMarks(j *core.Job, k core.Kind, out *pipeline.Parsed) error {
	isPage := k == core.KindHTML || k == core.KindMarkup || k == core.KindText
	isYAML := strings.HasSuffix(j.MediaType(), "yaml") // where "---" separates documents
	if !isPage || isYAML {
		return nil
	}

	src := out.Text // plain text is its source
	if k != core.KindText {
		raw, err := j.ReadFirst(min(j.In.Size, frontMatterBytes))
		if err != nil {
			return err
		}
		src = core.DecodeText(raw, out.Charset).Text
	}

	for _, mark := range frontmatter.DraftMarks(src) {
		if out.Metadata == nil {
			out.Metadata = make(map[string]string)
		}
		core.SetMeta(out.Metadata, frontmatter.MarkPrefix+mark.Name, mark.Text)
	}
	return nil
}
