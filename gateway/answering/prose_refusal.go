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
		`there is no (?:information|mention)|i (?:do(?: not|n.t) know|(?:can|could) ?(?:not|n?.t) (?:find|answer)))\b|` +
		`^[\s*]*no\\?_answer[\s*.]*$`) // or they change the case of that word
	// goesOn matches the turn from a refusal to what the passages do say.
	goesOn = lazyregexp.New(`(?i)\b(?:but|however|although|except|only)\b|[:;]`)
)

// isProseRefusal reports whether a statement only says, in English, that the passages have no answer.
func isProseRefusal(s *v1.AnswerStatement) bool {
	start := proseRefusal.FindString(s.GetText())
	return s.GetUncited() && start != "" && !goesOn.MatchString(s.GetText()[len(start):])
}

// admission matches the ways in which models say, beside an answer, that their passages lack something: in English,
// German, French and Spanish. "Documents" needs a verb of saying, because an answer may be about documents.
var admission = lazyregexp.New(`(?i)` +
	`\b(?:passages?|documents|context|sources|excerpts)(?: provided)? (?:(?:do|does)(?: not|n.t) (?:\w+ly )?` +
	`(?:say|answer|mention|specify|state|(?:contain|provide|include|give) (?:\w+ )?(?:information|details))|says? nothing)\b|` +
	`(?:\bnot?|n.t) (?:mention|specified|stated|covered|found|information)[^.]* in the (?:provided |given )?` +
	`(?:passages|documents|excerpts)\b|` +
	`\bi (?:(?:can|could|did) ?(?:not|n?.t) find|found no)\b|` +
	`\b(?:passagen|dokumenten?)\b[^.]* (?:keine (?:angabe|information)|nicht (?:genannt|erwähnt|hervor))|` +
	`\b(?:nichts|keine (?:angaben|informationen)) in den (?:passagen|dokumenten)\b|` +
	`\b(?:passages|documents|extraits)(?: fournis)? n(?:e |.)(?:mentionnent|précisent|indiquent|disent)\b|` +
	`\b(?:pasajes|documentos)(?: proporcionados)? no (?:mencionan|especifican|indican|dicen|contienen información)`)

// admitsGap reports whether a statement names an open part in the model's own words. A wrong guess costs a search and a
// note. So it is looser than [isProseRefusal], which removes text.
func admitsGap(s *v1.AnswerStatement) bool {
	return s.GetUncited() && admission.MatchString(s.GetText())
}
