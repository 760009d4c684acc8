package tools

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const listAbout = "Lists the knowledge bases you can read, with id, name, document count and description. Pass the id to other " +
	"tools as knowledge_base."

const (
	listedAtOnce  = 20
	listedInTools = 20
	aboutChars    = 300
)

type listIn struct {
	PageToken string `json:"page_token,omitempty" jsonschema:"page_token from the previous response, to get the next page"`
}

func (t *Set) list(ctx context.Context, in listIn) (*Result, error) {
	page, err := t.KnowledgeBases.ListKnowledgeBases(ctx, &v1.ListKnowledgeBasesRequest{
		PageSize:  listedAtOnce,
		PageToken: in.PageToken,
	})
	if err != nil {
		return nil, err
	}
	list := page.GetKnowledgeBases()
	if len(list) == 0 {
		return text("You do not have access to any knowledge base."), nil
	}
	lines := make([]string, len(list))
	each(len(list), func(i int) {
		r, err := t.KnowledgeBases.GetKnowledgeBase(ctx, &v1.GetKnowledgeBaseRequest{Name: list[i].GetName()})
		if err != nil { // fall back to its name
			lines[i] = named(list[i])
			return
		}
		lines[i] = described(r.GetKnowledgeBase())
	})
	out := strings.Join(lines, "\n")
	if next := page.GetNextPageToken(); next != "" {
		out += fmt.Sprintf("\n\nMore results are available: call again with page_token %s", next)
	}
	return text(out), nil
}

// named is a knowledge base by id and name.
func named(k *v1.KnowledgeBase) string {
	out := idOf(k)
	if name := k.GetDisplayName(); name != "" && name != out {
		out += " (" + name + ")"
	}
	return out
}

func described(k *v1.KnowledgeBase) string {
	var documents int64
	for _, n := range k.GetDocumentCounts() {
		documents += n
	}
	out := fmt.Sprintf("%s, %d documents", named(k), documents)
	if about := strings.Join(strings.Fields(k.GetDescription()), " "); about != "" {
		out += ": " + clip.Runes(about, aboutChars)
	}
	return out
}

func idOf(k *v1.KnowledgeBase) string { return strings.TrimPrefix(k.GetName(), "knowledgeBases/") }

// visible returns the ids of the knowledge bases that a request may read, up to a limit.
func (t *Set) visible(ctx context.Context, most int32) (ids []string, more bool, err error) {
	if one := scopeOf(ctx).KnowledgeBase; one != "" {
		return []string{one}, false, nil
	}
	if among := scopeOf(ctx).Among; len(among) > 0 {
		return among, false, nil
	}
	page, err := t.KnowledgeBases.ListKnowledgeBases(ctx, &v1.ListKnowledgeBasesRequest{PageSize: most})
	if err != nil {
		return nil, false, err
	}
	for _, k := range page.GetKnowledgeBases() {
		ids = append(ids, idOf(k))
	}
	return ids, page.GetNextPageToken() != "", nil
}

// base returns the knowledge base that a call names, or the only one.
func (t *Set) base(ctx context.Context, asked string) (string, error) {
	if one := scopeOf(ctx).KnowledgeBase; one != "" {
		return one, nil
	}
	if asked != "" {
		return asked, nil
	}
	ids, more, err := t.visible(ctx, listedInTools)
	switch {
	case err != nil:
		return "", err
	case len(ids) == 0:
		return "", mistaken("You do not have access to any knowledge base.")
	case len(ids) == 1 && !more:
		return ids[0], nil
	}
	return "", mistaken("knowledge_base is required. Choose one of: %s.", some(ids, more))
}

// bases returns the knowledge bases of a call that may name several, separated by commas.
func (t *Set) bases(ctx context.Context, asked string) ([]string, error) {
	if among := scopeOf(ctx).Among; asked == "" && len(among) > 0 {
		return among, nil
	}
	list, err := t.base(ctx, asked)
	ids := strings.Split(strings.ReplaceAll(list, " ", ""), ",")
	if len(ids) > maxSearched {
		return nil, mistaken("A call can name at most %d knowledge bases.", maxSearched)
	}
	return ids, err
}

// some lists names, and says if there are more.
func some(names []string, more bool) string {
	if more {
		names = append(names, "and more (see list_knowledge_bases)")
	}
	return strings.Join(names, ", ")
}

// Contents describes the knowledge bases of a scope, so that a model knows when to search them.
func (t *Set) Contents(ctx context.Context) (string, error) {
	if one := scopeOf(ctx).KnowledgeBase; one != "" {
		r, err := t.KnowledgeBases.GetKnowledgeBase(ctx, &v1.GetKnowledgeBaseRequest{Name: one})
		if err != nil {
			return "", err
		}
		return "Knowledge base: " + inprocess.Sentence(described(r.GetKnowledgeBase())), nil
	}
	page, err := t.KnowledgeBases.ListKnowledgeBases(ctx, &v1.ListKnowledgeBasesRequest{PageSize: listedInTools})
	if err != nil || len(page.GetKnowledgeBases()) == 0 {
		return "No knowledge bases exist yet.", err
	}
	var names []string
	for _, k := range page.GetKnowledgeBases() {
		names = append(names, named(k))
	}
	return "Knowledge bases: " + some(names, page.GetNextPageToken() != "") + ".", nil
}

// each runs a function n times, with bounded concurrency.
func each(n int, do func(i int)) {
	var all sync.WaitGroup
	slots := make(chan struct{}, searchedAtOnce)
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			do(i)
		})
	}
	all.Wait()
}
