package evidence

import (
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/lazyregexp"
)

// These patterns recognize the questions that the best chunks cannot answer. They match lower case, and know
// English and the commonest words of German, French and Spanish. They do not grow: for other languages and
// wordings, the LLM's rewrite names the [Intent].
var (
	asksSummary = lazyregexp.New(
		`\b(?:summari[sz]e|sum up|(?:summary|overview|gist|(?:key|main) (?:points|takeaways|findings)) (?:of|from|in)\b|tl;?dr|` +
			`zusammenfass|fass\w* .* zusammen|résume[rz]? |résumé d|resumen de|resume (?:el|la|este) )`,
	)
	// asksDocument marks a title in the question as that of a document, and not as a topic.
	asksDocument = lazyregexp.New(
		`\b(?:according to|what does .* say|(?:the|in) (?:document|file|report)|laut|selon|según)\b`,
	)
	thisDocument = lazyregexp.New(
		`\b(?:this|that|the) (?:document|file|report|paper|article|page|pdf)\b|(?:summari[sz]e|summary of) (?:it|this|that)\W*$`,
	)
	fileName = lazyregexp.New(`[\pL\pN_)-]+\.[a-z][a-z0-9]{1,4}\b`)

	// asksNewest has the words that name the series as its group.
	asksNewest = lazyregexp.New(
		`(?:^|\s)(?:last|latest|newest|most recent|(?:letzte|neueste)[mnrs]?|derni(?:er|ère)|últim[oa])((?: [\pL\pN-]+){1,3})`,
	)
	noSeries = lazyregexp.New(
		`^ (?:\d|(?:(?:year|quarter|month|week|day|night|hour|minute|name|step|resort|jahr|monat|woche|tag|for|in|on|at|to|the|a)\b))`,
	)

	// asksCount has three groups: how it asks, the kind of document, and the words that it must mention.
	asksCount = lazyregexp.New(
		`\b(how many|number of|count|list|which|what|wie ?viele|welche|combien de|cuánt[oa]s)(?: all| of| the| our)* (?:\pL+ )??(\pL+)(?: are there| do we have)?(?: that| which)?` +
			`(?: (?:mention(?:s|ing)?|contain(?:s|ing)?|refer to|(?:are |talk )?about|erwähnen|enthalten|mentionnent|contiennent|mencionan|contienen) ([^?!;]+)|` +
			`(?: are there| are| exist| do (?:we|you|i) have| gibt es| hay)?(?: in total| in (?:the|this|our|your) knowledge base)?\W*$)`,
	)
	anyDocument     = lazyregexp.New(`^(?:` + documentNouns + `)$`)
	countsDocuments = lazyregexp.New(`\b(?:how many|number of|list all)(?: of| the)* (?:` + documentNouns + `)\b`)
	filler          = lazyregexp.New(
		`^(?:the|an?|both|and|with|of|in|on|for|words?|term|phrase|der|die|das|den|und|le|la|les|et|el|los|y)$`,
	)
	// quotedEnd matches words that are one phrase, which is its group.
	quotedEnd = lazyregexp.New(
		`^(?:the )?(?:exact )?(?:words? |term |phrase )?["“„«']([^"“”«»]+ [^"“”«»]+)["“”»']\W*$`,
	)
	countTail = lazyregexp.New(
		` (?:are there|do we have|in total|in (?:the|this|our) knowledge base|and (?:how|what|which|who|when|where|why)|most often)\b.*|\. .*`,
	)
)

const documentNouns = `documents?|docs|files?|dokumente|dateien|fichiers|documentos|archivos`

// count is a question for a number or a list of documents.
type count struct {
	kind  string   // what the documents are called, in the singular; "" for any
	words []string // alternatives that they must mention; one empty string for no condition
	lists bool
}

func parseCount(question string) (c count, ok bool) {
	const maxAlternatives, maxWords = 3, 5
	m := asksCount.FindStringSubmatch(question)
	if m == nil || m[1] == "what" && !strings.HasPrefix(m[0], "what "+m[2]) {
		return c, false
	}
	asksWhich := m[1] == "which" || m[1] == "what" || m[1] == "welche"
	if c.lists = asksWhich || m[1] == "list"; !anyDocument.MatchString(m[2]) {
		c.kind = strings.TrimSuffix(strings.TrimSuffix(m[2], "ies"), "s")
		if len(c.kind) < 3 || c.lists && (m[1] == "what" || c.kind == m[2]) { // "which cake contains nuts?"
			return c, false
		}
	}
	for _, alternative := range strings.SplitN(countTail.ReplaceAllString(m[3], ""), " or ", maxAlternatives) {
		if phrase := quotedEnd.FindStringSubmatch(alternative); phrase != nil {
			c.words = append(c.words, `"`+phrase[1]+`"`)
			continue
		}

		var kept []string
		for word := range strings.FieldsSeq(alternative) {
			if word = strings.TrimFunc(word, unicode.IsPunct); !filler.MatchString(word) {
				kept = append(kept, word)
			}
		}
		if len(kept) > maxWords {
			return c, false
		}
		c.words = append(c.words, strings.Join(kept, " "))
	}
	return c, true
}

// wordsOf returns the words and numbers of a text in lower case, each between spaces. In a script without spaces,
// each character is a word.
func wordsOf(text string) string {
	var spaced strings.Builder
	for _, r := range strings.ToLower(text) {
		switch {
		case !unicode.In(r, unicode.L, unicode.N, unicode.M):
			spaced.WriteByte(' ')
		case tools.IsUnspaced(r):
			spaced.WriteString(" " + string(r) + " ")
		default:
			spaced.WriteRune(r)
		}
	}
	return " " + strings.Join(strings.Fields(spaced.String()), " ") + " "
}

// lastWord returns the end of a file name that certainly belongs to it. Without spaces, the words before a name
// look like a part of it.
func lastWord(name string) string {
	at := strings.LastIndexFunc(name, tools.IsUnspaced)
	if at < 0 {
		return name
	}
	if _, size := utf8.DecodeRuneInString(name[at:]); name[at+size] != '.' {
		return name[at+size:]
	}
	return name[at:]
}

// mentions reports whether text has the words of name, in a row.
func mentions(text, name string) bool {
	return strings.TrimSpace(wordsOf(name)) != "" && strings.Contains(wordsOf(text), wordsOf(name))
}

func withoutExtension(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

var editionWord = lazyregexp.New(
	`^(?:.{1,2}|final|draft|jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sept?|oct|nov|dec|(?:septem|octo|novem|decem)ber)$`,
)

// seriesWords returns the words of a document's name that the others of its series share.
func seriesWords(name string) (words []string) {
	for word := range strings.FieldsFuncSeq(strings.ToLower(withoutExtension(name)), func(r rune) bool {
		return !unicode.IsLetter(r)
	}) {
		if !editionWord.MatchString(word) {
			words = append(words, word)
		}
	}
	return words
}
