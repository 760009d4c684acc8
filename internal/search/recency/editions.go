package recency

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/domain/kb"
)

// latestPhrases ask for the newest edition, in lower case. Words such as "current" and "last" are missing
// because they usually mean something else.
var latestPhrases = [...]string{
	"latest", "newest", "most recent", "most current", "up-to-date", "current version", "current edition",
	"neueste", "neuste", "aktuellste", "plus récent", "dernière version", "dernière édition",
	"más reciente", "última versión", "più recente", "ultima versione", "mais recente", "última versão",
	"nieuwste", "meest recente", "senaste", "nyeste", "najnowsz", "новейш",
	"последняя версия", "последней версии", "最新", "최신",
}

// AsksForLatest reports whether a query asks for the newest of something. Quoted text does not count.
func AsksForLatest(query string) bool {
	quoted := false
	for text := range strings.SplitSeq(strings.ToLower(query), `"`) {
		if !quoted && slices.ContainsFunc(latestPhrases[:], func(p string) bool { return containsPhrase(text, p) }) {
			return true
		}
		quoted = !quoted
	}
	return false
}

// containsPhrase reports whether a word of text starts the phrase. A deadline ("at the latest") and an image
// tag ("nginx:latest") do not count.
func containsPhrase(text, phrase string) bool {
	before, after, found := strings.Cut(text, phrase)
	if !found || phrase[0] > unicode.MaxASCII {
		return found
	}
	deadline := strings.HasSuffix(" "+before, " at the ") && !strings.ContainsFunc(after, unicode.IsLetter)
	return !deadline && (before == "" || strings.ContainsAny(before[len(before)-1:], " \t\n('"))
}

// editionScore is the share of the best edition's score that another must reach. Below it, the document
// has a similar name but other content. Only scores of the same embedding model are compared.
const editionScore = 0.75

// tieBreak separates the scores of editions that would be equal.
const tieBreak = 1e-6

// orderEditions lets the editions of each document exchange their scores, so that the newest has the highest.
// Other documents keep their ranks.
func orderEditions(docs []Document, factors map[string]float64) {
	slices.SortFunc(docs, func(a, b Document) int {
		return cmp.Or(cmp.Compare(b.Score, a.Score), cmp.Compare(a.ID, b.ID))
	})
	var series [][]Document
	byStem := make(map[string]int)
	for _, d := range docs {
		stems := slices.DeleteFunc([]string{stemOf(withoutExtension(d.Name)), stemOf(d.Title)}, func(s string) bool {
			return s == ""
		})
		at := len(series)
		for _, stem := range stems {
			if known, ok := byStem[stem]; ok {
				at = min(at, known)
			}
		}
		if at == len(series) {
			series = append(series, nil)
		}
		for _, stem := range stems {
			byStem[stem] = at
		}
		best := slices.IndexFunc(series[at], func(e Document) bool { return e.Interim == d.Interim })
		if d.Score > 0 && (best < 0 || d.Score >= editionScore*series[at][best].Score) {
			series[at] = append(series[at], d)
		}
	}
	for _, editions := range series {
		if len(editions) > 1 {
			exchangeScores(editions, factors)
		}
	}
}

// exchangeScores takes editions that are sorted by score.
func exchangeScores(editions []Document, factors map[string]float64) {
	type edition struct {
		Document
		day     int64
		version []int
	}
	byDate := make([]edition, len(editions))
	for i, d := range editions {
		date := kb.DateInName(d.Name) // a copy or a sync gives all editions the same modification time
		if date.IsZero() {
			date = d.Date
		}
		byDate[i] = edition{d, Day(date), numbersIn(d.Name + " " + d.Title)}
	}
	slices.SortStableFunc(byDate, func(a, b edition) int {
		return cmp.Or(cmp.Compare(b.day, a.day), slices.Compare(b.version, a.version), b.Date.Compare(a.Date))
	})
	for i, e := range byDate {
		factors[e.ID] = editions[i].Score / e.Score * (1 - tieBreak*float64(i))
	}
}

func withoutExtension(name string) string {
	if extension := path.Ext(name); len(extension) <= len(".xhtml") {
		return strings.TrimSuffix(name, extension)
	}
	return name
}

// stemOf returns a name without the numbers and words that tell its editions apart.
func stemOf(name string) string {
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) })
	return strings.Join(slices.DeleteFunc(words, marksEdition), " ")
}

func marksEdition(word string) bool {
	switch word {
	case "v", "q", "fy", "rev", "version", "edition", "final", "draft", "copy", "old", "new", "st", "nd", "rd", "th":
		return true
	}
	for m := time.January; m <= time.December && len(word) >= 3; m++ {
		if month := m.String(); strings.EqualFold(word, month) || strings.EqualFold(word, month[:3]) {
			return true
		}
	}
	return false
}

func numbersIn(name string) (numbers []int) {
	for digits := range strings.FieldsFuncSeq(name, func(r rune) bool { return r < '0' || r > '9' }) {
		n, _ := strconv.Atoi(digits) // saturates
		numbers = append(numbers, n)
	}
	return numbers
}
