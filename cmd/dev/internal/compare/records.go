package compare

import (
	"context"
	"fmt"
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
	// maxTitleWords is how much of a title people type.
	maxTitleWords = 3
	// minTypoLetters is the length from which a word gets a typo.
	minTypoLetters = 6
)

func (c *comparison) compareImport(ctx context.Context, kb string, in Import) error {
	subject := "import of " + in.Name

	// The command reads the file, so each server gets it from its own binary.
	_, _, ok := onBoth(c, pathImport, subject, func(server *devserver.Client) (any, error) {
		for _, args := range [][]string{{"kb", "create", kb}, {"doc", "import", kb, in.Path, "--wait"}} {
			// An import with a summary is compared even if some records have failed. Those show as lost rows.
			output, err := server.Command(ctx, args...).CombinedOutput()
			if err != nil && !strings.Contains(string(output), " created, ") {
				return nil, fmt.Errorf("%w: %.300s", err, output)
			}
		}
		return nil, awaitIdle(ctx, server)
	})
	if !ok {
		return ctx.Err()
	}

	older, _, ok := onBoth(c, pathReading, subject, func(server *devserver.Client) ([]*granaryv1.Document, error) {
		return listRecords(ctx, server, kb)
	})
	if !ok {
		return ctx.Err()
	}
	c.compareTablesOf(ctx, subject, kb, "")

	for kind, queries := range deriveQueries(sampling.Spread(older, queriedRecords)) {
		group := subject + ", " + queryNames[kind]
		c.report.summarize(lostHits, group, func() {
			for _, query := range queries {
				c.compareMatches(ctx, group, kb, query, kind == byPrefix)
			}
		})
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

// The ways in which people look for a record.
const (
	byTitle = iota
	byPrefix
	byTypo
	byValue
	byNamedValue
)

var queryNames = [...]string{
	byTitle:      "by title",
	byPrefix:     "as you type",
	byTypo:       "with a typo",
	byValue:      "with a field's value",
	byNamedValue: "with a field's name and value",
}

// deriveQueries returns the distinct queries of each kind for some records.
func deriveQueries(records []*granaryv1.Document) (queries [len(queryNames)][]string) {
	add := func(kind int, words ...string) {
		if query := strings.Join(words, " "); !slices.Contains(queries[kind], query) {
			queries[kind] = append(queries[kind], query)
		}
	}

	for n, d := range records {
		title := wordsOf(d.GetDisplayName())
		if len(title) == 0 {
			continue
		}
		title = title[:min(len(title), maxTitleWords)]
		add(byTitle, title...)

		letters := []rune(strings.Join(title, " "))
		add(byPrefix, string(letters[:(len(letters)+1)/2]))
		add(byPrefix, string(letters[:max(1, len(letters)-1)]))

		fields := shortFields(d)
		for _, word := range title {
			add(byTitle, word)
			if letters := []rune(word); len(letters) >= minTypoLetters {
				add(byTypo, string(slices.Delete(letters, 3, 4)))
			}

			if len(fields) > 0 {
				field := fields[n%len(fields)] // successive records use different ones
				add(byValue, word, d.GetMetadata()[field])
				add(byNamedValue, word, field, d.GetMetadata()[field])
			}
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

func (c *comparison) compareMatches(ctx context.Context, group, kb, query string, isTyping bool) {
	subject, path := fmt.Sprintf("%s, %q", group, query), pathResultsPage
	if isTyping {
		path = pathTyping
	}

	older, newer, ok := onBoth(c, path, subject, func(server *devserver.Client) (titles []string, err error) {
		res, err := server.Search.Search(ctx, &granaryv1.SearchRequest{
			KnowledgeBase: kb,
			Query:         query,
			CountTotal:    true,
			PageSize:      pageHits,
			AsYouType:     isTyping,
			// A hybrid search fills a page with similar records, which are no matches.
			Retrieval: &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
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
