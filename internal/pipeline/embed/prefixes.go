package embed

import "regexp"

// prefixes lists the query and passage prefixes that models were trained with. Recall drops
// without them, and no service adds them.
var prefixes = []struct {
	model          *regexp.Regexp
	query, passage string
}{
	{
		regexp.MustCompile(`(?i)\be5-.*instruct`),
		"Instruct: Given a web search query, retrieve relevant passages that answer the query\nQuery: ",
		"",
	},
	{regexp.MustCompile(`(?i)\be5-`), "query: ", "passage: "},
	{regexp.MustCompile(`(?i)nomic-embed-text`), "search_query: ", "search_document: "},
	{
		regexp.MustCompile(`(?i)\bbge-(small|base|large)(-en|:|$)`),
		"Represent this sentence for searching relevant passages: ",
		"",
	},
}

// prefixesOf returns a model's prefixes, which are empty for unknown models.
func prefixesOf(model string) (query, passage string) {
	for _, p := range prefixes {
		if p.model.MatchString(model) {
			return p.query, p.passage
		}
	}
	return "", ""
}
