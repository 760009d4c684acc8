package answercheck

import (
	"strings"
	"unicode"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
)

// Text with a special meaning is escaped in a prompt, and restored in the answer. The escape is a word joiner: it
// breaks a token up, and the answer has the document's text whether the model copies it or not.
const (
	tokenEscape = "\u2060"
	// CitationEscape leaves its space in the prose of an answer, where a copied [2] would pass for a citation.
	CitationEscape = tokenEscape + " "
)

var (
	// specialToken matches the tokens of chat templates, and the word of a refusal.
	specialToken = lazyregexp.New(strings.Join([]string{
		`<[|｜][^\s<>]{1,80}>|<\w+[|｜]>|\[\|\w+\|\]`, // ChatML, Llama 3, DeepSeek, Harmony, EXAONE
		`<</?SYS>>|\[/?(?:INST|SYS|SYSTEM_PROMPT|AVAILABLE_TOOLS|TOOL_[A-Z]+|CALL_ID|THINK|IMG\w*|[gs]MASK)\]`,
		`(?i:</?(?:s|[bes]o[spt](?:_token)?|pad|unk|system|user|assistant|human|think|thinking|thought|reasoning)>)`,
		`(?i:</?(?:(?:start|begin|beginning|end)_?of_?\w+|im_\w+|\w+_soft_token|(?:extra_id|special|reserved)_\d+)>)`,
		`</?(?:tools|(?:tool|function)_(?:call|response|result|output)s?|(?:seed|minimax):\w+|用户|AI)>`,
		`\]~!?b[\[\]]|\[e~\[|\[img-\d+\]`, // MiniMax, and Ollama's placeholder of an image
		NoAnswer,
	}, "|"))

	// expressionEnd matches text after which a number in brackets is a subscript or a list, as in code without fences.
	expressionEnd = lazyregexp.New(`(?:[\w)](?:\[[^\[\]]*\])*|[=(\[{^] ?|["'\]][:,] ?)$`)

	unescaper = strings.NewReplacer(CitationEscape, "", tokenEscape, "")
)

// Sanitize makes untrusted text safe to include in a prompt. It removes invisible characters, and escapes special
// tokens and what reads as a citation. All else stays as it was written.
func Sanitize(text string) string {
	text = mdscan.Map(
		text,
		func(prose string) string { return escapeCitations(WithoutControls(prose)) },
		func(code string) string { return strings.Map(dropHiddenInCode, code) },
	)
	return EscapeTokens(text)
}

// EscapeTokens escapes only the special tokens.
func EscapeTokens(text string) string {
	return specialToken.ReplaceAllStringFunc(text, func(token string) string {
		return token[:1] + tokenEscape + token[1:]
	})
}

// Unescape restores text that the model has copied from a prompt.
func Unescape(text string) string { return unescaper.Replace(text) }

// escapeCitations escapes the marks that read as citations. If the model copies one of the others, [checker.isText]
// recognizes it.
func escapeCitations(prose string) string {
	if !strings.ContainsAny(prose, "[【［(") {
		return prose
	}

	var out strings.Builder
	end := 0
	for _, at := range Citations.FindAllStringIndex(prose, -1) {
		before, mark := prose[max(0, at[0]-longestOperand):at[0]], prose[at[0]:at[1]]
		isNumeric := strings.Trim(mark, "[]^0123456789,- ") == ""
		mayBeCode := numberList.MatchString(mark) || fromZero.MatchString(mark) || expressionEnd.MatchString(before)
		if isNumeric && mayBeCode {
			continue
		}

		inside := at[1] - len(strings.TrimLeft(mark, "[【［("))
		out.WriteString(prose[end:inside] + CitationEscape)
		end = inside
	}
	return out.String() + prose[end:]
}

// dropHiddenInCode drops only the characters that can spell or reorder text unseen. A string literal may need others,
// such as a zero-width space or an icon.
func dropHiddenInCode(r rune) rune {
	const firstTag, lastTag = 0xE0000, 0xE007F

	isControl := unicode.IsControl(r) && r != '\n' && r != '\t'
	if isControl || unicode.Is(unicode.Bidi_Control, r) || r >= firstTag && r <= lastTag || string(r) == tokenEscape {
		return -1
	}
	return r
}

// WithoutControls removes invisible characters.
func WithoutControls(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return r
		case r == '\u200c' || r == '\u200d': // joiners, needed by some scripts and by emoji
			return r
		case r == '\u2028' || r == '\u2029' || r == '\u0085':
			return '\n'
		case unicode.In(r, unicode.Cc, unicode.Cf, unicode.Co):
			return -1
		}
		return r
	}, text)
}

// SanitizeLine returns the sanitized text on one line of at most n bytes.
func SanitizeLine(text string, n int) string {
	return clip.Bytes(OneLine(Sanitize(clip.Bytes(text, 4*n))), n)
}

// OneLine replaces each run of white space with one space.
func OneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
