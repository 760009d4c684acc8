package search

// isQuestionWord reports whether word is an interrogative in a language other than English.
// Documents seldom contain these, so they would count as the rarest words of a query.
// Interrogatives that are common words or names in other languages are omitted.
func isQuestionWord(word string) bool {
	switch word {
	case "wer", "wem", "wessen", "wann", "warum", "wieso", "weshalb", "wie", "wieviel", "woher", "wohin", "wofür", "womit",
		"wodurch", "worauf", "woraus", "wozu", "welche", "welcher", "welches", "welchen", "welchem", // German
		"qué", "quién", "quiénes", "cuál", "cuáles", "cuándo", "dónde", "cómo", "cuánto", "cuánta", "cuántos", "cuántas", //nolint:misspell // Spanish
		"кто", "кого", "кому", "кем", "что", "чего", "чем", "где", "куда", "откуда", "когда", "почему", "зачем", "как", "сколько",
		"какой", "какая", "какое", "какие", "какого", "каком", "какому", "какую", "каким", "каких", "какими",
		"каков", "какова", "каково", "каковы", // Russian
		"hangi", "hangisi", "hangisidir", "nedir", "nelerdir", "neydi", "kimdir", "kimdi", "nerede", "nasıl", "niçin", "kaç", // Turkish
		"ما", "ماذا", "متى", "أين", "كيف", "كم", "لماذا", "هل", "أي", "هو", "هي": // Arabic
		return true
	}
	return false
}
