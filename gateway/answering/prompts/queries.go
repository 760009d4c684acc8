package prompts

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// MaxQueries is the most queries that are derived from a question. The question itself is searched for as well.
const MaxQueries = 3

// maxQueryBytes limits each question that goes into a derived query.
const maxQueryBytes = 500

// These patterns know English, and the most common words of German, French and Spanish. In other
// languages only punctuation and length count.
var (
	// continuation matches a question that refers to an earlier one.
	continuation = lazyregexp.New(
		`(?i)^\P{L}*(?:and|or|but|also|so|then|same|what about|how about|i mean|i meant|no|und|oder|aber|et|ou|mais|y|pero)(?:\P{L}|$)|` +
			`\b(?:it|its|they|them|their|theirs|this|that|these|those|he|him|his|she|her|one|ones|other|else|more|there|then|same|such|former|latter|` +
			`dies\w*|da(?:von|zu|mit|bei|rin|für|nach|mals)|dort|cela|là-bas|eso|esto|entonces)\b|\b(?:allí|ahí)`,
	)
	// existential matches a "there" that refers to no place.
	existential = lazyregexp.New(`(?i)\b(?:(?:is|are|was|were|will) there|there(?:'s| is| are| was| were| will))\b`)
	// courtesy matches greetings, apologies and thanks, which distract a search.
	courtesy = lazyregexp.New(
		`(?i)^\s*(?:hi|hello|hey|hallo|bonjour|hola|good (?:morning|afternoon|evening)|guten (?:morgen|tag|abend))(?: there| all| everyone)?[,.!]|` +
			`\b(?:sorry|apologies|excuse me|entschuldigung)\b[^,.!?]{0,40}[,.!]|` +
			`\b(?:many )?(?:thanks|thank you|cheers|vielen dank|danke|merci|gracias)\b[^,.!?]{0,25}(?:[,.!]|$)|` +
			`\bi(?: am|'m) new here\b(?: and)?|\b(?:i )?(?:was|am) (?:just )?wondering(?: if| whether)?|` +
			`\b(?:(?:could|can|would) you|you (?:could|can))(?: maybe| please| kindly| perhaps| possibly)* (?:tell me|let me know|explain)\b|` +
			`\bi(?: would|'d) like to know\b|\b(?:please|bitte|por favor)\b`,
	)
	// secondQuestion matches the start of a further question. The group is the separator.
	secondQuestion = lazyregexp.New(
		`(?i)(\?\s+|[？؟]\s*)\S|(,? (?:and|und|et) )(?:what|when|where|who|why|how|which|wie|wann|wo|wer|warum|quand|comment|combien)\b|` +
			`(, and )(?:can|may|must|should|will|do|does|is|are) (?:i|we|you|they|it|there)\b`,
	)
	// comparisons match a question about two things. The groups are the things.
	comparisons = []*lazyregexp.Regexp{
		lazyregexp.New(`(?i)\b(?:between|zwischen|entre) (.+?) (?:and|und|et|y) (.+)`),
		lazyregexp.New(`(?i)\b(?:compare|vergleiche) (.+?) (?:and|with|to|und|mit) (.+)`),
		lazyregexp.New(`(?i)(.+?) (?:vs\.?|versus|compared? (?:to|with)|differ(?:s|ent)? from) (.+)`),
	}
	comparing = lazyregexp.New(`(?i)\b(?:differ|compar|vs\b|versus|unterschied|vergleich|différence|diferencia)`)
)

// ruleQueries derives queries from a question without a model, the most promising first. It
// returns none for a plain question that stands alone.
func ruleQueries(q Question) []string {
	question := essence(q.Text)
	queries := slices.Concat(contextQueries(question, q.History), splitQuestion(question))
	if question != answercheck.OneLine(clip.Bytes(q.Text, maxQueryBytes)) {
		queries = append(queries, question)
	}
	return distinctQueries(q.Text, queries)
}

// essence returns a question without its courtesies, on one line.
func essence(question string) string {
	question = clip.Bytes(question, maxQueryBytes)
	if rest := answercheck.OneLine(
		courtesy.ReplaceAllString(question, " "),
	); strings.ContainsFunc(
		rest,
		unicode.IsLetter,
	) {
		return rest
	}
	return answercheck.OneLine(question)
}

// contextQueries joins a follow-up with the earlier questions that name its subject: the previous
// one, and the last one that stands alone.
func contextQueries(question string, history []*v1.Turn) []string {
	var chain []string // from the previous question back to the one that stands alone
	for _, turn := range slices.Backward(history) {
		if earlier := essence(turn.GetQuestion()); earlier != "" {
			if chain = append(chain, earlier); !isFollowUp(earlier) {
				break
			}
		}
	}
	switch {
	case len(chain) == 0:
		return nil
	case !isFollowUp(question): // it may change the subject, so it counts twice
		return []string{chain[0] + " " + question + " " + question}
	case len(chain) == 1:
		return []string{chain[0] + " " + question}
	}
	subject := chain[len(chain)-1]
	return []string{subject + " " + chain[0] + " " + question, subject + " " + question}
}

// isFollowUp reports whether a question probably needs an earlier one to be understood.
func isFollowUp(question string) bool {
	const shortWords, runesPerWord = 4, 2
	words, unspaced := len(strings.Fields(question)), 0
	for _, r := range question {
		if unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai) {
			unspaced++
		}
	}
	return words+unspaced/runesPerWord <= shortWords ||
		continuation.MatchString(existential.ReplaceAllString(question, "is"))
}

// splitQuestion returns the parts of a question that asks or compares several things, or nil.
func splitQuestion(question string) (parts []string) {
	start := 0
	for _, m := range secondQuestion.FindAllStringSubmatchIndex(question, -1) {
		from, to := max(m[2], m[4], m[6]), max(m[3], m[5], m[7])
		parts, start = append(parts, question[start:from]), to
	}
	if len(parts) > 0 {
		return append(parts, question[start:])
	}
	if comparing.MatchString(question) {
		for _, pattern := range comparisons {
			if m := pattern.FindStringSubmatch(question); m != nil {
				return m[1:]
			}
		}
	}
	return nil
}

// distinctQueries returns the first [MaxQueries] queries that differ from the question and from each other.
func distinctQueries(question string, queries []string) (out []string) {
	seen := map[string]bool{queryKey(question): true, "": true}
	for _, query := range queries {
		if key := queryKey(query); !seen[key] && len(out) < MaxQueries {
			seen[key], out = true, append(out, strings.TrimSpace(query))
		}
	}
	return out
}

// queryKey is equal for queries that differ only in case and punctuation.
func queryKey(query string) string {
	return strings.Join(
		strings.FieldsFunc(
			strings.ToLower(query),
			func(r rune) bool { return unicode.IsSpace(r) || unicode.IsPunct(r) },
		),
		" ",
	)
}
