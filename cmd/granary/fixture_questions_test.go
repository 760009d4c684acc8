//go:build unix

package main

import (
	"encoding/json"
	"strings"
)

// recorder records questions together with a release's responses.
type recorder struct {
	*server
	list []question
}

// ask runs a question, records it, and returns the response.
func (i *recorder) ask(as string, args ...string) any {
	q := question{As: as, Args: args}
	q.Answer = i.answer(q)
	i.list = append(i.list, q)
	return q.Answer
}

// watch records the first events of a knowledge base, and a watch that resumes after the first of them.
func (i *recorder) watch(as, kb string, lines int) {
	q := question{As: as, Args: []string{"watch", kb, "--json", "--no-progress", "--from-start"}, Lines: lines}
	q.Answer = i.answer(q)
	events := q.Answer.([]any)
	token := events[0].(map[string]any)["resumeToken"].(string)
	i.list = append(i.list, q, question{
		As:     as,
		Args:   []string{"watch", kb, "--json", "--no-progress", "--resume", token},
		Lines:  lines - 1,
		Answer: events[1:],
	})
}

// items returns the entries of a list response, and the ids in their names.
func items(answer any, field string) (ids []string, all []map[string]any) {
	list, _ := answer.(map[string]any)[field].([]any)
	for _, item := range list {
		item := item.(map[string]any)
		name := item["name"].(string)
		ids, all = append(ids, name[strings.LastIndex(name, "/")+1:]), append(all, item)
	}
	return ids, all
}

// askEverything records questions about all data in the store.
func (i *recorder) askEverything() {
	for _, tenant := range []string{"acme", "globex"} {
		for _, what := range []string{"tenant get", "tenant config", "workspace list", "role list", "key list"} {
			i.ask(tenant, append(strings.Fields(what), "--json")...)
		}
		counts, _ := i.ask(tenant, "usage", "--recount", "--json").(map[string]any)["recounts"].([]any)
		for n := range counts {
			if counts[n].(map[string]any)["metric"] == "concurrent_processing" {
				counts[n] = nil // unstable: a node releases idle concurrency permits after a while
			}
		}
		receipts, _ := items(i.ask(tenant, "receipt", "list", "--json"), "receipts")
		for _, id := range receipts {
			i.ask(tenant, "receipt", "get", id)
		}
		kbs, _ := items(i.ask(tenant, "kb", "list", "--json"), "knowledgeBases")
		for _, kb := range kbs {
			i.knowledgeBase(tenant, kb)
		}
	}
	for _, query := range []string{"parental leave --mode keyword", "time at home with a new baby --mode vector", "Fahrräder --mode keyword",
		"where do I put my car --mode vector", `holidays --filter metadata.team="people"`} {
		i.ask("acme", append([]string{"search", "handbook", "--json", "--top", "1"}, strings.Fields(query)...)...)
	}
	i.ask(asOperator, "tenant", "list", "--json")
	i.ask(asOperator, "cluster", "keys", "list", "--json")
	if _, _, code := i.try(
		asOperator,
		nil,
		"cluster",
		"dead-letters",
	); code == 0 { // a standalone server has no such list
		i.ask(asOperator, "cluster", "dead-letters", "--json")
	}
	i.ask(asOperator, "POST", "granary.v1.ErasureAdminService/ListTenantErasures", "", "{}")
}

func (i *recorder) knowledgeBase(tenant, kb string) {
	i.ask(tenant, "kb", "get", kb, "--json")
	docs, all := items(i.ask(tenant, "doc", "list", kb, "--json"), "documents")
	for n, doc := range docs {
		if all[n]["state"] == "DOCUMENT_STATE_READY" {
			i.ask(tenant, "doc", "text", kb, doc)
			i.ask(tenant, "doc", "chunks", kb, doc, "--json")
		}
	}
}

// saveQuestions saves the questions as a fixture. Each response is reduced to what a second run on the same store also
// returns, without the omitted fields.
func saveQuestions(again *server, name string, list []question, omit ...string) {
	for n := range list {
		list[n].Answer = without(common(list[n].Answer, again.answer(list[n])), omit)

		// A knowledge base reports the server's defaults, which later versions may change.
		response, _ := list[n].Answer.(map[string]any)
		without(response["knowledgeBase"], []string{"defaultConfig"})
	}
	data, err := json.MarshalIndent(list, "", " ")
	check(again.t, err)
	write(again.t, name+".json", append(data, '\n'))
}
