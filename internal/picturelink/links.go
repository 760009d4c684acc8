// Package picturelink finds the pictures that HTML and Markdown refer to, and attaches pictures to such a page.
//
// A page in a ZIP archive becomes a document with a source file of its own. The pictures that it shows are attached
// to that file, so they are encrypted, exported and erased with the document, and follow its access rule.
//
// The package is pure. It decodes no picture, and fetches nothing. Time is linear in the length of the page.
package picturelink

import (
	"html"
	"regexp"
	"strings"
)

// Link is a reference to a picture.
type Link struct {
	Start, End int    // of its markup in the page
	Target     string // a URL, which may be relative or a data URL
	Alt        string
	Tag        string // the whole <img> tag; "" for Markdown's syntax
	IsWiki     bool   // it is ![[name]], whose file may be in any folder
}

const (
	// maxLinks bounds the links of one page.
	maxLinks = 20_000
	// maxAltBytes bounds the search for the end of an alternative text or a reference's label.
	maxAltBytes = 2000
)

// Find returns the <img> tags and Markdown images of a page, in order. It does not know code and comments.
func Find(page string) (links []Link) {
	s := &scanner{page: page, next: map[byte]int{}}
	for at := 0; at < len(page) && len(links) < maxLinks; {
		n := strings.IndexAny(page[at:], "!<")
		if n < 0 {
			break
		}
		at += n

		link, ok := s.linkAt(at)
		if !ok {
			at++
			continue
		}
		links = append(links, link)
		at = link.End
	}
	return links
}

type scanner struct {
	page        string
	next        map[byte]int      // the last result of index for each character
	definitions map[string]string // of Markdown's reference links; read on first use
}

// index returns the offset of the next c from an offset on, or the length of the page. It remembers its results,
// so that markup that is never closed does not take quadratic time.
func (s *scanner) index(c byte, from int) int {
	if s.next[c] <= from {
		s.next[c] = len(s.page)
		if n := strings.IndexByte(s.page[from:], c); n >= 0 {
			s.next[c] = from + n
		}
	}
	return s.next[c]
}

func (s *scanner) linkAt(at int) (Link, bool) {
	const tagStart = "<img"

	rest := s.page[at:]
	switch {
	case strings.HasPrefix(rest, "![["):
		if link, ok := s.wikiImage(at); ok {
			return link, true
		}
		return s.markdownImage(at)
	case strings.HasPrefix(rest, "!["):
		return s.markdownImage(at)
	case len(rest) > len(tagStart) && strings.EqualFold(rest[:len(tagStart)], tagStart):
		end := s.index('>', at) + 1
		if end > len(s.page) {
			return Link{}, false
		}
		tag := s.page[at:end]
		return Link{Start: at, End: end, Target: Attribute(tag, "src"), Alt: Attribute(tag, "alt"), Tag: tag}, true
	}
	return Link{}, false
}

// wikiImage reads ![[name]] or ![[name|size]], as Obsidian writes it.
func (s *scanner) wikiImage(at int) (Link, bool) {
	end := s.index(']', at)
	if end-at > maxAltBytes || end > s.index('\n', at) || !strings.HasPrefix(s.page[end:], "]]") {
		return Link{}, false
	}
	if strings.HasPrefix(s.page[end:], "]](") {
		return Link{}, false // an alternative text in brackets
	}

	name, _, _ := strings.Cut(s.page[at+len("![["):end], "|")
	return Link{Start: at, End: end + len("]]"), Target: strings.TrimSpace(name), IsWiki: true}, true
}

// markdownImage reads ![alt](target "title") or ![alt][label].
func (s *scanner) markdownImage(at int) (Link, bool) {
	altEnd := s.index(']', at)
	lineEnd := s.index('\n', at)
	if altEnd-at > maxAltBytes || altEnd+1 >= lineEnd {
		return Link{}, false
	}
	link := Link{Start: at, Alt: s.page[at+len("![") : altEnd]}

	rest := s.page[altEnd+1 : lineEnd]
	switch rest[0] {
	case '(':
		end := s.index(')', altEnd)
		if end >= lineEnd {
			return Link{}, false
		}

		// A file name may have parentheses, as in "image (2).png".
		for opened := strings.Count(s.page[altEnd+2:end], "("); opened > 0 && s.index(')', end+1) < lineEnd; opened-- {
			end = s.index(')', end+1)
		}
		link.Target = destination(s.page[altEnd+2 : end])
		link.End = end + 1

	case '[':
		label, _, closed := strings.Cut(rest[1:min(len(rest), maxAltBytes)], "]")
		if !closed {
			return Link{}, false
		}
		link.End = altEnd + len("][]") + len(label)
		if label == "" {
			label = link.Alt
		}
		link.Target = s.definition(label)

	default:
		return Link{}, false
	}
	return link, true
}

// destination returns the URL of a Markdown link without its title.
func destination(text string) string {
	text = strings.TrimSpace(text)
	if rest, bracketed := strings.CutPrefix(text, "<"); bracketed {
		text, _, _ = strings.Cut(rest, ">")
		return text
	}
	text, _, _ = strings.Cut(text, ` "`)
	text, _, _ = strings.Cut(text, ` '`)
	return strings.TrimSpace(text)
}

// definition returns the target of a line "[label]: target".
func (s *scanner) definition(label string) string {
	if s.definitions == nil {
		s.definitions = map[string]string{}
		for line := range strings.Lines(s.page) {
			if !strings.HasPrefix(line, "[") || len(s.definitions) == maxLinks {
				continue
			}
			if name, target, ok := strings.Cut(line[1:], "]:"); ok {
				s.definitions[strings.ToLower(name)] = destination(target)
			}
		}
	}
	return s.definitions[strings.ToLower(label)]
}

var attributeName = regexp.MustCompile(`\s([\w:-]+)\s*=\s*`)

// Attribute returns the value of an attribute of an HTML tag, or "".
func Attribute(tag, name string) string {
	for {
		match := attributeName.FindStringSubmatchIndex(tag)
		if match == nil || match[1] == len(tag) {
			return ""
		}
		key := tag[match[2]:match[3]]
		tag = tag[match[1]:]

		var value string
		if quote := tag[:1]; quote == `"` || quote == `'` {
			value, tag, _ = strings.Cut(tag[1:], quote)
		} else {
			end := max(strings.IndexAny(tag, " \t\r\n>"), 0)
			value, tag = tag[:end], tag[end:]
		}

		if strings.EqualFold(key, name) {
			return strings.TrimSpace(html.UnescapeString(value))
		}
	}
}
