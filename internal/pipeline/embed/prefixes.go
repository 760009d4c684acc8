package embed

import "regexp"

type modelPrefixes struct {
	model          *regexp.Regexp
	query, passage string
}

// prefixes lists the query and passage prefixes that models were trained with. Recall drops
// without them, and no service adds them. A new row would change existing knowledge bases, so it belongs in laterPrefixes.
var prefixes = []modelPrefixes{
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

// laterPrefixes are those of models that earlier releases used without any, see [Remote.Prefixed].
var laterPrefixes = []modelPrefixes{
	{regexp.MustCompile(`(?i)embeddinggemma`), "task: search result | query: ", "title: none | text: "},
	{
		regexp.MustCompile(`(?i)qwen3-embedding`),
		"Instruct: Given a web search query, retrieve relevant passages that answer the query\nQuery:",
		"",
	},
}

// prefixesOf returns a model's prefixes, which are empty for unknown models.
func prefixesOf(table []modelPrefixes, model string) (query, passage string) {
	for _, p := range table {
		if p.model.MatchString(model) {
			return p.query, p.passage
		}
	}
	return "", ""
}

// takesPrefixes reports whether a service gets a model's known prefixes by default.
func (s Service) takesPrefixes() bool { return s != "" && s != OpenAI && roles[s][0] == "" }

// Prefixed returns the same model with the prefixes that r leaves out for the sake of existing knowledge bases, or nil.
// It has an id of its own, and shares the connection of r.
func (r *Remote) Prefixed() *Remote { return r.prefixed }

// newPrefixed takes the configuration as the operator wrote it, because a configured prefix always wins.
func (r *Remote) newPrefixed(written RemoteConfig) *Remote {
	query, passage := prefixesOf(laterPrefixes, written.Model)
	isConfigured := written.QueryPrefix != nil || written.PassagePrefix != nil
	if query == "" || isConfigured || !written.Service.takesPrefixes() {
		return nil
	}

	config := r.config
	config.QueryPrefix, config.PassagePrefix = &query, &passage
	return &Remote{config: config, id: r.id + "/prefixed", connection: r.connection}
}
