package textdoc

import (
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// embeddedMark stands for a removed data URL. Decoded text has no NUL.
	embeddedMark = "\x00"
	// minEmbedded is the shortest Base64 payload that is removed. Shorter ones are examples.
	minEmbedded = 64
	codeSpan    = "`[^`\n]*`"
	jsxAttrs    = `(?:\s(?:[^<>"'{}]|"[^"]*"|'[^']*'|\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\})*)?`
)

var (
	embeddedPicture = regexp.MustCompile(
		`!\[([^\]\n]*)\]\(<?\x00[^)\n]*\)|(?m:^\[[^\]\n]+\]: *<?\x00.*)|<img\b[^<>]*\x00[^<>]*>|!\[\]\[[^\]\n]*\]`,
	)
	anchorTag = regexp.MustCompile(
		codeSpan + `|<a\s[^<>]*>|</a>|<span id="[^"<>]*"></span>|(?m: \{#[\w:.-]+\}[ \r]*$)`,
	)
	mdxSyntax = regexp.MustCompile(codeSpan + `|\{/\*[^*]*\*/\}|</?(?:[A-Z][\w.]*|div|span)` + jsxAttrs + `/?>`)
	mdxLabel  = regexp.MustCompile(`\s(?:title|label|caption|description|summary|alt)="([^"]*)"`)
	mdxModule = regexp.MustCompile(`^(import .*(['"];?|\{)|export (const|let|var|function|default|\{).*)\s*$`)
)

// withoutEmbeddedData removes Base64 data URLs. An embedded image is replaced by its alt text.
func withoutEmbeddedData(src string) string {
	const marker, alphabet = ";base64,", "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
	var out strings.Builder
	kept := 0
	for at := 0; ; {
		n := strings.Index(src[at:], marker)
		if n < 0 {
			break
		}
		from, payload := max(at, at+n-100), at+n+len(marker)
		scheme := strings.LastIndex(src[from:payload], "data:")
		if at = len(src) - len(strings.TrimLeft(src[payload:], alphabet)); scheme >= 0 && at-payload >= minEmbedded {
			out.WriteString(src[kept:from+scheme] + embeddedMark)
			kept = at
		}
	}
	if kept == 0 {
		return src
	}
	out.WriteString(src[kept:])
	return strings.ReplaceAll(embeddedPicture.ReplaceAllString(out.String(), "$1"), embeddedMark, "data:…")
}

// withoutMarkup removes anchors and, from MDX, modules, comments and the tags of components. Code stays as it is.
func withoutMarkup(src string, mdx bool) string {
	if !mdx && !strings.Contains(src, "<a ") && !strings.Contains(src, "<span id=") && !strings.Contains(src, " {#") {
		return src
	}
	var out, prose strings.Builder
	flush := func() {
		out.WriteString(cleanProse(prose.String(), mdx))
		prose.Reset()
	}
	fence, module := "", false
	for line := range strings.Lines(src) {
		start := strings.TrimLeft(line, " \t>")
		switch {
		case fence != "":
			out.WriteString(line)
			if strings.HasPrefix(start, fence) && isFence(strings.TrimSpace(line)) {
				fence = ""
			}
		case strings.HasPrefix(start, "```") && !strings.Contains(strings.TrimLeft(start, "`"), "`"),
			strings.HasPrefix(start, "~~~"):
			flush()
			out.WriteString(line)
			fence = start[:len(start)-len(strings.TrimLeft(start, start[:1]))]
		case module || mdx && mdxModule.MatchString(line):
			module = core.HasText(line) // it ends at a blank line
		default:
			prose.WriteString(line)
		}
	}
	flush()
	return out.String()
}

func cleanProse(text string, mdx bool) string {
	text = anchorTag.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '`' {
			return match
		}
		return ""
	})
	if !mdx {
		return text
	}
	return mdxSyntax.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '`' {
			return match
		}
		labels := ""
		for _, attribute := range mdxLabel.FindAllStringSubmatch(match, -1) {
			labels += attribute[1] + " "
		}
		return labels
	})
}

// frontMatterEnd is the end of a leading block between "---" or "+++" lines, 0 if none.
func frontMatterEnd(src string) int {
	first, _, _ := strings.Cut(src, "\n")
	if first = strings.TrimRight(first, " \t\r"); first != "---" && first != "+++" {
		return 0
	}
	for pos, line := range Lines(src) {
		switch line = strings.TrimRight(line, " \t\r"); {
		case pos == 0:
		case line == first || first == "---" && line == "...":
			return pos + len(line)
		case pos > 64<<10:
			return 0
		}
	}
	return 0
}

var frontMatterKey = regexp.MustCompile(`^([\pL_][\pL\pN_. -]{0,63}?) *(?::(?:\s|$)|=)`)

// frontMatter reads YAML or TOML front matter as flat values: lists are joined with commas, and nested values
// belong to their top-level key. text has a "key: value" line for each, except for the settings of site
// generators. ok is false if the block is ordinary text between two rules.
func frontMatter(src string) (meta map[string]string, text string, ok bool) {
	var keys []string
	values := map[string][]string{}
	for pos, line := range Lines(src) {
		item := strings.TrimSpace(line)
		switch key := frontMatterKey.FindStringSubmatch(line); {
		case pos == 0 || pos+len(line) >= len(src) || item == "" || item[0] == '#' || line[0] == '[':
			continue
		case key != nil:
			name := strings.ToLower(key[1])
			if _, seen := values[name]; seen {
				values[name] = append(values[name], ",")
			} else {
				values[name] = nil
			}
			keys, item = append(keys, name), line[len(key[0]):]
		case len(keys) == 0:
			return map[string]string{}, "", false
		}
		name := keys[len(keys)-1]
		if rest, listed := strings.CutPrefix(item, "- "); listed && len(values[name]) > 0 {
			values[name], item = append(values[name], ","), rest
		} else if listed {
			item = rest
		}
		if item = frontMatterValue(item); item != "" {
			values[name] = append(values[name], item)
		}
	}
	meta = map[string]string{}
	var lines strings.Builder
	for _, key := range keys {
		value := strings.Trim(strings.ReplaceAll(strings.Join(values[key], " "), " ,", ","), ", ")
		delete(values, key)
		if len(meta) < core.MaxMetadata {
			core.SetMeta(meta, key, value)
		}
		if value != "" && !isGeneratorSetting(key) {
			lines.WriteString(key + ": " + value + "\n")
		}
	}
	return meta, lines.String(), len(keys) > 0
}

// frontMatterValue removes the quotation marks and brackets of a scalar or an inline list.
func frontMatterValue(item string) string {
	item = strings.TrimSpace(item)
	switch {
	case strings.Trim(item, "|>+-[]") == "":
		return ""
	case item[0] == '[' && item[len(item)-1] == ']':
		return strings.NewReplacer(`"`, "", `', '`, ", ").Replace(strings.Trim(item, `[]' `))
	case len(item) > 1 && (item[0] == '"' || item[0] == '\'') && item[len(item)-1] == item[0]:
		return item[1 : len(item)-1]
	}
	return item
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
