package answercheck

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

var (
	address = lazyregexp.New("(?i)(?:(?:https?|ftp)://|www\\.)[^\\s<>\"`|\\[\\]\\\\]+")
	begins  = lazyregexp.New(`^(?:` + address.String() + `)`)
	over    = lazyregexp.New(`^[.,:!?*_)]*(?:\s|$)`) // what may follow a complete URL
	origin  = lazyregexp.New(`^\w+://[^/?#]+`)

	// target matches what a link may lead to. It includes characters at which some parsers end a bare URL.
	target       = lazyregexp.New("(?i)(?:(?:https?|ftp)://|mailto:|\\btel:)[^\\s<>\"`]+")
	beginsTarget = lazyregexp.New(`^(?:` + target.String() + `)`)
	// targetEscaper encodes the characters that could end a link, or its table cell.
	targetEscaper = strings.NewReplacer(
		" ", "%20", "\t", "%09", "\n", "%0A", "<", "%3C", ">", "%3E", `"`, "%22", "`", "%60", "|", "%7C", `\`, "%5C",
	)
	parenthesisEscaper = strings.NewReplacer("(", "%28", ")", "%29")
	simpleParentheses  = lazyregexp.New(`^[^()]*(?:\([^()]*\)[^()]*)*$`)
)

// sentencePunctuation may follow a URL, and hardly ever ends one.
const sentencePunctuation = ".,;:!?"

// addressEnds match where a URL may end without a space: at non-ASCII punctuation, or else at a
// script that attaches its words. Either can also be part of the URL.
var addressEnds = []*lazyregexp.Regexp{
	lazyregexp.New(`[^\PP[:ascii:]]|\pZ`),
	lazyregexp.New(`[\p{Han}\p{Hiragana}\p{Katakana}\p{Hangul}\p{Thai}]`),
}

// removed replaces a URL that occurs in no passage.
const removed = "(link removed)"

// learnAddresses records the URLs of a passage. Where the end of one is in doubt, each reading counts.
func (c *checker) learnAddresses(text string) {
	for _, a := range address.FindAllString(text, -1) {
		c.addresses[trimURL(a)] = true
		for _, end := range addressEnds {
			a = end.ReplaceAllString(a, " ")
			for _, short := range address.FindAllString(a, -1) {
				c.addresses[trimURL(short)] = true
			}
		}
	}

	for _, a := range target.FindAllString(text, -1) {
		c.addresses[a] = true
		c.addresses[trimURL(a)] = true
		c.addresses[strings.TrimRight(a, sentencePunctuation+")")] = true
		c.origins[origin.FindString(trimURL(a))] = true
	}

	for line := range strings.Lines(text) {
		for _, in := range mdscan.Inlines(line) {
			if beginsTarget.MatchString(in.URL) {
				c.addresses[in.URL] = true
			}
		}
	}
}

// withoutAttachedText cuts a match of address down to a known URL, or else to the shortest that it may be.
func (c *checker) withoutAttachedText(a string) string {
	for _, end := range addressEnds {
		if at := end.FindStringIndex(a); at != nil && !c.addresses[trimURL(a)] && begins.MatchString(a[:at[0]]) {
			a = a[:at[0]]
		}
	}
	return trimURL(a)
}

// trimURL strips trailing sentence punctuation from a URL.
func trimURL(a string) string {
	for {
		short := strings.TrimRight(a, ".,;:!?'*_~")
		if strings.HasSuffix(short, ")") && strings.Count(short, "(") < strings.Count(short, ")") {
			short = short[:len(short)-1]
		}
		if short == a {
			return a
		}
		a = short
	}
}

// removeUnknownURLs replaces the URLs that occur in no passage.
func (c *checker) removeUnknownURLs(text string) string {
	return address.ReplaceAllStringFunc(text, func(a string) string {
		if short := trimURL(a); !c.addresses[short] {
			return removed + a[len(short):]
		}
		return a
	})
}

// address writes the URL at the start of s, delimited so that every parser finds the same boundaries. It returns the
// length that it has read.
func (r *markdownRewriter) address(s string) int {
	a := r.withoutAttachedText(begins.FindString(s))

	// Parsers would cut a bare URL such as …?tag[]=a or …/x7_ short.
	whole := strings.TrimRight(beginsTarget.FindString(s), sentencePunctuation+")*'")
	if len(whole) > len(a) && r.addresses[whole] && r.lastByte() != '_' && !Citations.MatchString(whole) {
		r.putChecked("<" + targetEscaper.Replace(whole) + ">")
		return len(whole)
	}

	if last := r.lastByte(); last != 0 && strings.IndexByte(" \t\n(*\"'", last) < 0 {
		r.put(" ")
	}

	// The model may have filled in a documented address. As code, it is of use and yet no link.
	if site := origin.FindString(a); site != "" && r.origins[site] && !r.addresses[a] {
		r.putChecked("`" + a + "`")
		return len(a)
	}

	r.putChecked(r.removeUnknownURLs(a))
	if !over.MatchString(s[len(a):]) {
		r.put(" ")
	}
	return len(a)
}

// link rewrites the link at the start of s, and returns the length that it has read. An image becomes a link.
func (r *markdownRewriter) link(in mdscan.Inline, s string) int {
	n := in.End - in.Start
	url := in.URL
	if strings.HasPrefix(url, "www.") {
		url = "https://" + url
	}
	_, withoutScheme, _ := strings.Cut(url, "://")
	isKnown := r.addresses[url] || beginsTarget.MatchString(url) && r.addresses[withoutScheme]
	url = targetEscaper.Replace(url)

	if in.Kind == mdscan.Autolink {
		if !isKnown {
			return r.next(s)
		}
		r.putChecked("<" + url + ">")
		return n
	}
	if mark := "[" + in.Label + "]"; cited.FindString(mark) == mark {
		return r.cite(s[:n], s[n:])
	}

	if !isKnown || r.inLabel {
		r.line(in.Label)
		if !over.MatchString(s[n:]) && address.MatchString(in.Label) {
			r.put(" ")
		}
		return n
	}

	label := markdownRewriter{checker: r.checker, out: []byte(" "), inLabel: true}
	label.line(in.Label)
	r.cited = Union(r.cited, label.cited)

	if !simpleParentheses.MatchString(url) {
		url = parenthesisEscaper.Replace(url)
	}
	name := strings.TrimSpace(label.text())
	switch link := "[" + name + "](" + url + ")"; {
	case name == "":
	case isOneInline(link):
		r.putInOneCell(link)
	default: // Rewriting has unbalanced the label's brackets. The URL would be bare, and run on into the next text.
		r.line(in.Label)
		r.put(" ")
		r.putChecked("<" + url + ">")
	}
	return n
}

func isOneInline(s string) bool {
	return slices.ContainsFunc(mdscan.Inlines(s), func(in mdscan.Inline) bool { return in.End-in.Start == len(s) })
}
