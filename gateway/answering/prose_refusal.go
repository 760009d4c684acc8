package answering

import (
	"granary.dev/granary/internal/lazyregexp"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Small models often refuse in a sentence, instead of with the word that the prompt asks for, or before it.
var (
	proseRefusal = lazyregexp.New(`(?i)^[^\pL\pN]*(?:(?:i(?:'m| am) )?sorry|unfortunately)?[^\pL\pN]*(?:but )?(?:` +
		`the (?:(?:provided|given) )?(?:passages?|documents|context)(?: provided)? (?:do|does)(?: not|n.t) ` +
		`(?:say|answer|contain|mention|specify|provide|include|state)|` +
		`there is no (?:information|mention)|i (?:do(?: not|n.t) know|(?:can|could) ?(?:not|n?.t) (?:find|answer)))\b`)
	// goesOn matches the turn from a refusal to what the passages do say.
	goesOn = lazyregexp.New(`(?i)\b(?:but|however|although|except|only)\b|[:;]`)
)

// isProseRefusal reports whether a statement only says, in English, that the passages have no answer.
func isProseRefusal(s *v1.AnswerStatement) bool {
	start := proseRefusal.FindString(s.GetText())
	return s.GetUncited() && start != "" && !goesOn.MatchString(s.GetText()[len(start):])
}
