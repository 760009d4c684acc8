package textdoc

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// sourceResult makes the result of a format whose text is the source itself.
func sourceResult(j *core.Job, t core.Decoded, mediaType string, blocks []pipeline.Block) (*pipeline.Parsed, error) {
	if len(blocks) > j.Limits.Blocks {
		return nil, core.TextTooLarge(j.Limits)
	}
	if err := j.CheckContext(); err != nil {
		return nil, err
	}
	return &pipeline.Parsed{
		MediaType: mediaType,
		Charset:   t.Charset,
		Text:      t.Text,
		Blocks:    blocks,
		Warnings:  t.Warnings,
		Language:  core.LanguageOf(t.Text),
		Metadata:  map[string]string{},
	}, nil
}

// ParsePlain splits plain text into paragraphs at blank lines.
func ParsePlain(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	var blocks []pipeline.Block
	start, end := -1, 0
	for pos, line := range Lines(t.Text) {
		if strings.TrimSpace(line) == "" {
			blocks = appendBlock(blocks, pipeline.BlockParagraph, t.Text, start, end)
			start = -1
			continue
		}
		if start < 0 {
			start = pos
		}
		end = pos + len(line)
		if len(blocks) > j.Limits.Blocks {
			break
		}
	}
	blocks = appendBlock(blocks, pipeline.BlockParagraph, t.Text, start, end)
	return sourceResult(j, t, core.TypePlain, blocks)
}

// ParseCode splits source code into top-level blocks. A block ends at a blank line if the next line is not
// indented and does not begin with a closing bracket.
func ParseCode(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	var blocks []pipeline.Block
	start, end, blank := -1, 0, true
	for pos, line := range Lines(t.Text) {
		if strings.TrimSpace(line) == "" {
			blank = true
			continue
		}
		if blank && start >= 0 && !strings.ContainsRune(" \t})]", rune(line[0])) {
			blocks = appendBlock(blocks, pipeline.BlockCode, t.Text, start, end)
			start = -1
			if len(blocks) > j.Limits.Blocks {
				break
			}
		}
		if start < 0 {
			start = pos
		}
		end, blank = pos+len(line), false
	}
	blocks = appendBlock(blocks, pipeline.BlockCode, t.Text, start, end)
	out, err := sourceResult(j, t, core.TypeCode, blocks)
	if err != nil {
		return nil, err
	}
	if lang := core.LanguageOfExtension(j.Extension()); lang != "" {
		out.Metadata["programming_language"] = lang
	}
	return out, nil
}

// appendBlock appends text[start:end] without the white space around it,
// keeping the indentation of code. A negative start appends nothing.
func appendBlock(blocks []pipeline.Block, kind pipeline.BlockKind, text string, start, end int) []pipeline.Block {
	if start < 0 {
		return blocks
	}
	if kind != pipeline.BlockCode {
		start = end - len(strings.TrimLeftFunc(text[start:end], unicode.IsSpace))
	}
	end = start + len(strings.TrimRightFunc(text[start:end], unicode.IsSpace))
	if end <= start {
		return blocks
	}
	return append(blocks, pipeline.Block{Kind: kind, Start: start, End: end})
}

// Lines yields every line with its offset, without its line end.
func Lines(text string) func(yield func(int, string) bool) {
	return func(yield func(int, string) bool) {
		pos := 0
		for line := range strings.Lines(text) {
			if !yield(pos, strings.TrimSuffix(line, "\n")) {
				return
			}
			pos += len(line)
		}
	}
}
