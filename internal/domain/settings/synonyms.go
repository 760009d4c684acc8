package settings

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// The limits of the setting retrieval.synonyms.
const (
	MaxSynonymBytes = 32 << 10
	MaxSynonymTerms = 20 // in one rule
	MaxSynonymWords = 8  // in one term
)

// SynonymRule makes a query that contains any term of From also match each term of To.
type SynonymRule struct{ From, To []string }

// ParseSynonyms parses rules that are separated by newlines or semicolons. "a, b, c" makes terms
// equivalent, and "a, b => c, d" expands in one direction. A line that starts with # is a comment.
func ParseSynonyms(text string) ([]SynonymRule, error) {
	if len(text) > MaxSynonymBytes {
		return nil, fmt.Errorf("the rules have %d bytes; the limit is %d", len(text), MaxSynonymBytes)
	}
	var rules []SynonymRule
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		for source := range strings.SplitSeq(line, ";") {
			if source = strings.TrimSpace(source); source == "" {
				continue
			}
			rule, err := parseSynonymRule(source)
			if err != nil {
				return nil, fmt.Errorf("rule %d (%.40q) %w", len(rules)+1, source, err)
			}
			rules = append(rules, rule)
		}
	}
	return rules, nil
}

func parseSynonymRule(source string) (SynonymRule, error) {
	var sides [][]string
	count := 0
	for side := range strings.SplitSeq(source, "=>") {
		terms := strings.Split(side, ",")
		for i, term := range terms {
			terms[i] = strings.TrimSpace(term)
			switch {
			case !strings.ContainsFunc(term, func(r rune) bool { return unicode.In(r, unicode.L, unicode.N, unicode.So) }):
				return SynonymRule{}, errors.New("has a term without a word")
			case strings.Contains(term, "=") || strings.Contains(term, "->"):
				return SynonymRule{}, errors.New(`has an unknown operator; write "a, b" or "a => b"`)
			case len(strings.Fields(term)) > MaxSynonymWords:
				return SynonymRule{}, fmt.Errorf("has a term of more than %d words", MaxSynonymWords)
			}
		}
		sides, count = append(sides, terms), count+len(terms)
	}
	switch {
	case count < 2 || len(sides) > 2:
		return SynonymRule{}, errors.New(`must have the form "a, b" or "a => b"`)
	case count > MaxSynonymTerms:
		return SynonymRule{}, fmt.Errorf("has more than %d terms", MaxSynonymTerms)
	}
	return SynonymRule{From: sides[0], To: sides[len(sides)-1]}, nil
}
