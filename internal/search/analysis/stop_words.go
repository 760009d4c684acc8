package analysis

// IsStopWord reports whether word is an English stop word. Stop words are indexed, but dropped
// from a query that has other words.
func IsStopWord(word string) bool {
	switch word {
	case "a", "about", "after", "all", "also", "am", "an", "and", "any", "are", "as", "at",
		"be", "been", "before", "being", "but", "by", "can", "could", "did", "do", "does", "don't",
		"for", "from", "get", "had", "has", "have", "he", "her", "his", "how", "i", "if", "in", "into",
		"is", "it", "its", "just", "me", "my", "no", "not", "of", "off", "on", "or", "our", "out",
		"over", "she", "should", "so", "some", "than", "that", "the", "their", "them", "then",
		"there", "they", "this", "to", "under", "up", "us", "was", "we", "were", "what", "when",
		"where", "which", "who", "whom", "whose", "why", "will", "with", "would", "you", "your":
		return true
	}
	return false
}

// IsParticle reports whether a stop word may end a compound: login, backup.
func IsParticle(word string) bool {
	switch word {
	case "in", "on", "up", "out", "off", "over":
		return true
	}
	return false
}

// IsQuestionWord reports whether word is an interrogative in a language other than English.
// Documents seldom contain these, so they would count as the rarest words of a query.
// Interrogatives that are common words or names in other languages are omitted.
func IsQuestionWord(word string) bool {
	switch word {
	case "wer", "wem", "wessen", "wann", "warum", "wieso", "weshalb", "wie", "wieviel", "woher", "wohin",
		"wofür", "womit", "wodurch", "worauf", "woraus", "wozu", "welche", "welcher", "welches", "welchen",
		"welchem", // German
		"qué", "quién", "quiénes", "cuál", "cuáles", "cuándo", "dónde", "cómo",
		"cuánto", "cuánta", "cuántos", "cuántas", //nolint:misspell // Spanish
		"кто", "кого", "кому", "кем", "что", "чего", "чем", "где", "куда",
		"откуда", "когда", "почему", "зачем", "как", "сколько", "какой",
		"какая", "какое", "какие", "какого", "каком", "какому", "какую",
		"каким", "каких", "какими", "каков", "какова", "каково",
		"каковы", // Russian
		"hangi", "hangisi", "hangisidir", "nedir", "nelerdir", "neydi", "kimdir", "kimdi", "nerede", "nasıl",
		"niçin", "kaç", // Turkish
		"ما", "ماذا", "متى", "أين", "كيف", "كم", "لماذا", "هل", "أي", "هو",
		"هي": // Arabic
		return true
	}
	return false
}
