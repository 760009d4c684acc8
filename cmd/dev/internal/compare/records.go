package compare

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/sampling"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// queriedRecords is the number of records of an import from which queries are derived.
	queriedRecords = 100
	// pageHits is the API's largest page.
	pageHits = 100
	// minTypoLetters is the length from which a word gets a typo.
	minTypoLetters = 6
)

func (c *comparison) compareImport(ctx context.Context, kb string, in Import) error {
	subject := "import of " + in.Name

	// The command reads the file, so each server gets it from its own binary.
	_, _, ok := onBoth(c, pathImport, subject, func(server *devserver.Client) (any, error) {
		for _, args := range [][]string{{"kb", "create", kb}, {"doc", "import", kb, in.Path, "--wait"}} {
			if output, err := server.Command(ctx, args...).CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%w: %.300s", err, output)
			}
		}
		return nil, awaitIdle(ctx, server)
	})
	if !ok {
		return ctx.Err()
	}

	older, newer, ok := onBoth(c, pathReading, subject, func(server *devserver.Client) ([]*granaryv1.Document, error) {
		return listRecords(ctx, server, kb)
	})
	if !ok {
		return ctx.Err()
	}
	c.report.compareWords(subject, valuesOf(older), valuesOf(newer))
	c.compareTablesOf(ctx, subject, kb, "")

	for _, q := range deriveQueries(sampling.Spread(older, queriedRecords)) {
		c.compareMatches(ctx, subject, kb, q)
	}
	return ctx.Err()
}

func listRecords(ctx context.Context, server *devserver.Client, kb string) (all []*granaryv1.Document, err error) {
	request := &granaryv1.ListDocumentsRequest{Parent: kb, PageSize: 1000}
	for {
		page, err := server.Documents.ListDocuments(ctx, request)
		all = append(all, page.GetDocuments()...)
		if request.PageToken = page.GetNextPageToken(); err != nil || request.PageToken == "" {
			return all, err
		}
	}
}

// valuesOf returns the values that filters see of some records.
func valuesOf(records []*granaryv1.Document) string {
	var values []string
	for _, d := range records {
		values = append(values, slices.Sorted(maps.Values(d.GetMetadata()))...)
	}
	return strings.Join(values, "\n")
}

type query struct {
	text string
	path hotPath
}

// deriveQueries returns the ways in which people look for some records: by the title, its beginning or a word of it,
// with a typo, and with the value of a field, with or without that field's name.
func deriveQueries(records []*granaryv1.Document) (queries []query) {
	add := func(path hotPath, words ...string) {
		if q := (query{strings.Join(words, " "), path}); !slices.Contains(queries, q) {
			queries = append(queries, q)
		}
	}

	for n, d := range records {
		title := wordsOf(d.GetDisplayName())
		if len(title) == 0 {
			continue
		}
		title = title[:min(len(title), 4)]
		add(pathResultsPage, title...)

		letters := []rune(strings.Join(title, " "))
		add(pathTyping, string(letters[:(len(letters)+1)/2]))
		add(pathTyping, string(letters[:max(1, len(letters)-1)]))

		// Successive records use different words and fields.
		word := title[n%len(title)]
		add(pathResultsPage, word)
		if letters := []rune(word); len(letters) >= minTypoLetters {
			add(pathResultsPage, string(slices.Delete(letters, 3, 4)))
		}

		if fields := shortFields(d); len(fields) > 0 {
			field := fields[n%len(fields)]
			add(pathResultsPage, word, d.GetMetadata()[field])
			add(pathResultsPage, word, field, d.GetMetadata()[field])
		}
	}
	return queries
}

// shortFields returns the fields besides the title whose values someone might type.
func shortFields(d *granaryv1.Document) (fields []string) {
	for field, value := range d.GetMetadata() {
		if n := len(wordsOf(value)); n >= 1 && n <= 2 && value != d.GetDisplayName() && field != "id" {
			fields = append(fields, field)
		}
	}
	slices.Sort(fields)
	return fields
}

func (c *comparison) compareMatches(ctx context.Context, table, kb string, q query) {
	subject := fmt.Sprintf("%s, %s for %q", table, pathNames[q.path], q.text)
	older, newer, ok := onBoth(c, q.path, subject, func(server *devserver.Client) (titles []string, err error) {
		res, err := server.Search.Search(ctx, &granaryv1.SearchRequest{
			KnowledgeBase: kb,
			Query:         q.text,
			CountTotal:    true,
			PageSize:      pageHits,
			AsYouType:     q.path == pathTyping,
		})
		for _, hit := range res.GetHits() {
			titles = append(titles, hit.GetDisplayName()) // generated IDs may differ between releases
		}
		return titles, err
	})
	if ok {
		c.report.compareHits(subject, older, newer)
	}
}

func (r *Report) compareHits(subject string, older, newer []string) {
	// After a full page, a missing hit may be on the next one. That is a loss only for one that used to lead.
	if len(newer) >= pageHits {
		older = older[:min(len(older), topHits)]
	}
	r.addLost(lostHits, subject, onlyIn(older, newer), len(older))
}
