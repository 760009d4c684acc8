package textdoc

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/draftmark"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// frontMatterText returns what replaces front matter in the text: a line "key: value" for each field, except for the
// settings of site generators.
func frontMatterText(block frontmatter.Block) string {
	if block.End == 0 {
		return ""
	}

	var lines strings.Builder
	for _, f := range block.Fields {
		if f.Text != "" && !f.IsRepetition && !isGeneratorSetting(f.Name) {
			lines.WriteString(f.Name + ": " + f.Text + "\n")
		}
	}
	return lines.String()
}

// addFrontMatter makes the fields of front matter the metadata of a document.
func addFrontMatter(out *pipeline.Parsed, block frontmatter.Block) {
	if block.Warning != "" {
		out.Warnings = append(out.Warnings, block.Warning)
	}
	if len(block.Fields) > 0 {
		out.MetadataLiterals = make(map[string]string)
	}

	// Not all fields may fit, and a draft must keep its mark.
	marks := slices.DeleteFunc(slices.Clone(block.Fields), func(f frontmatter.Field) bool {
		_, isMark := draftmark.Named(f.Name)
		return !isMark
	})
	for _, f := range append(marks, block.Fields...) {
		if len(out.Metadata) == core.MaxMetadata {
			break
		}

		core.SetMeta(out.Metadata, f.Name, f.Text)
		if out.Metadata[f.Name] != "" && f.Literal != "" && len(f.Literal) <= core.MaxMetadataValue {
			out.MetadataLiterals[f.Name] = f.Literal
		}
	}
}

func isGeneratorSetting(key string) bool {
	return strings.HasPrefix(key, "sidebar") || strings.HasPrefix(key, "hide") || strings.HasPrefix(key, "nav_") ||
		strings.HasPrefix(key, "toc") ||
		slices.Contains(
			[]string{
				"layout", "template", "slug", "permalink", "weight", "draft", "icon", "image", "lang", "menu",
				"redirect_from",
			},
			key,
		)
}
