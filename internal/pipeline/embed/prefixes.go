package embed

import "regexp"

// prefixes are what models were trained to find in front of questions and passages. Without
// them they find less, and no service adds them by itself.
var prefixes = []struct {
	model          *regexp.Regexp
	query, passage string
}{
	{regexp.MustCompile(`(?i)\be5-.*instruct`), "Instruct: Given a web search query, retrieve relevant passages that answer the query\nQuery: ", ""},
	{regexp.MustCompile(`(?i)\be5-`), "query: ", "passage: "},
	{regexp.MustCompile(`(?i)nomic-embed-text`), "search_query: ", "search_document: "},
	{regexp.MustCompile(`(?i)\bbge-(small|base|large)(-en|:|$)`), "Represent this sentence for searching relevant passages: ", ""},
}

// prefixesOf returns those of a model, empty if it has none or is not known.
func prefixesOf(model string) (query, passage string) {
	for _, p := range prefixes {
		if p.model.MatchString(model) {
			return p.query, p.passage
		}
	}
	return "", ""
}
