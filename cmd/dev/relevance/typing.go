package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/dev/internal/catalogs"
	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/sampling"
	"granary.dev/granary/internal/search/analysis"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Totals are checked for the first keys of some of the titles.
const (
	countedTitles = 50
	countedKeys   = 16
)

// catalog is a list of records whose titles are typed into a search box.
type catalog struct {
	name   string
	items  []catalogs.Item
	titles []string // see [plainWords]
	texts  []string // likewise, of all fields
}

func newCatalog(name string, items []catalogs.Item) *catalog {
	c := &catalog{name: name, items: items}
	for _, it := range items {
		c.titles = append(c.titles, plainWords(it.Name))
		fields := fmt.Sprintln(it.ID, it.Name, it.Brand, it.Category, it.Variant, it.Price)
		c.texts = append(c.texts, " "+plainWords(fields)+" ")
	}
	return c
}

// contraction matches the ending of don't, which is no word of its own.
var contraction = regexp.MustCompile(`'([tdm])\b`)

// plainWords returns the words of a text in lower case, without accents and possessives, and joined by spaces.
func plainWords(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}, norm.NFD.String(text))

	text = possessive.ReplaceAllString(strings.ReplaceAll(text, "’", "'"), "")
	return strings.Join(tokenize(contraction.ReplaceAllString(text, "$1")), " ")
}

// readCatalogs reads the selected catalogs below a folder, and lists the missing ones on notes.
func readCatalogs(root string, selected selection, notes io.Writer) (out []*catalog, err error) {
	for _, source := range catalogs.Sources() {
		if !selected.includes(source.Name, "") {
			continue
		}

		switch items, err := source.Read(root); {
		case errors.Is(err, os.ErrNotExist):
			_, _ = fmt.Fprintln(notes, "skipped:", err)
		case err != nil:
			return nil, err
		default:
			out = append(out, newCatalog(source.Name, items))
		}
	}
	return out, nil
}

// uniquePrefix returns the shortest beginning of a title that no other title has, or "".
func (c *catalog) uniquePrefix(item int) string {
	letters := []rune(strings.ToLower(c.items[item].Name))
	rivals := slices.Delete(slices.Clone(c.titles), item, item+1)

	for n := range letters {
		typed := string(letters[:n+1])
		key := plainWords(typed)
		rivals = slices.DeleteFunc(rivals, func(title string) bool { return !strings.HasPrefix(title, key) })
		if len(rivals) == 0 {
			return typed
		}
	}
	return ""
}

// unfinishedTypoHits is among how many hits a title counts as found after such a typo, which is often ambiguous.
const unfinishedTypoHits = 5

// unfinishedTypo returns the shortest unique beginning of a title that ends inside a word, after five or more of
// its letters, with a typo in those. It returns "" if there is none.
func (c *catalog) unfinishedTypo(item int) string {
	title, unique := strings.ToLower(c.items[item].Name), c.uniquePrefix(item)
	for end, next := range title {
		if unique == "" || end < len(unique) || !unicode.IsLetter(next) {
			continue
		}
		before, word := analysis.CutUnfinishedWord(title[:end])
		if typo := misspell(word); typo != word {
			return before + typo
		}
	}
	return ""
}

// countByScan counts the records that have the typed words as they are, the last one as a prefix. The stop words
// before it are optional.
func (c *catalog) countByScan(typed string) (n int) {
	var wanted []string
	words := strings.Fields(plainWords(typed))
	for i, word := range words {
		if i == len(words)-1 {
			wanted = append(wanted, " "+word)
		} else if !analysis.IsStopWord(word) {
			wanted = append(wanted, " "+word+" ")
		}
	}

	for _, text := range c.texts {
		if !slices.ContainsFunc(wanted, func(word string) bool { return !strings.Contains(text, word) }) {
			n++
		}
	}
	return n
}

// typingRates is how often the wanted title came first, and how the totals compared with a scan.
type typingRates struct{ inFull, withTypo, byPrefix, unfinished, tooLow, equal rate }

// measureTyping imports each catalog, and types up to some of its titles.
func measureTyping(ctx context.Context, out io.Writer, server *devserver.Client, list []*catalog, titles int) error {
	var body [][]string
	for _, c := range list {
		var r typingRates
		if err := c.upload(ctx, server); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		if err := errors.Join(c.rateFirstHits(ctx, server, titles, &r), c.rateTotals(ctx, server, &r)); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}

		row := []string{c.name, strconv.Itoa(len(c.items))}
		for _, share := range []rate{r.inFull, r.withTypo, r.byPrefix, r.unfinished, r.tooLow, r.equal} {
			row = append(row, share.String())
		}
		body = append(body, row)
	}

	printTable(out, []string{
		"typing", "records", "first in full", "with a typo", "by unique prefix",
		"in five with an unfinished typo", "totals below a scan's", "equal to it",
	}, body)
	return nil
}

func (c *catalog) upload(ctx context.Context, server *devserver.Client) (err error) {
	records := make([]*granaryv1.Record, len(c.items))
	for i, item := range c.items {
		if records[i], err = client.NewRecord(item.ID, item); err != nil {
			return err
		}
	}
	return server.Upsert(ctx, c.name, records)
}

func (c *catalog) keystroke(typed string) *granaryv1.SearchRequest {
	return &granaryv1.SearchRequest{
		KnowledgeBase: c.name,
		Query:         typed,
		AsYouType:     true,
		Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	}
}

func (c *catalog) rateFirstHits(ctx context.Context, server *devserver.Client, titles int, r *typingRates) error {
	for _, item := range sampling.Spread(c.items, titles) {
		at, title := slices.Index(c.items, item), strings.ToLower(item.Name)
		queries := map[*rate]string{&r.inFull: title}
		if typo := misspell(title); typo != title {
			queries[&r.withTypo] = typo
		}
		if prefix := c.uniquePrefix(at); prefix != "" {
			queries[&r.byPrefix] = prefix
		}
		if typo := c.unfinishedTypo(at); typo != "" {
			queries[&r.unfinished] = typo
		}

		for share, typed := range queries {
			res, err := server.Search.Search(ctx, c.keystroke(typed))
			if err != nil {
				return err
			}

			depth := 1
			if share == &r.unfinished {
				depth = unfinishedTypoHits
			}
			isWanted := func(h *granaryv1.Hit) bool { return plainWords(h.GetTitle()) == c.titles[at] }
			share.add(slices.ContainsFunc(res.GetHits()[:min(depth, len(res.GetHits()))], isWanted))
		}
	}
	return nil
}

// rateTotals types titles key by key. The server also matches inflections and parts of words, so its total may
// exceed that of the scan.
func (c *catalog) rateTotals(ctx context.Context, server *devserver.Client, r *typingRates) error {
	for _, item := range sampling.Spread(c.items, countedTitles) {
		letters := []rune(strings.ToLower(item.Name))
		for n, last := range letters[:min(countedKeys, len(letters))] {
			if !unicode.In(last, unicode.Letter, unicode.Number) {
				continue
			}

			req := c.keystroke(string(letters[:n+1]))
			req.CountTotal, req.Matching, req.PageSize = true, granaryv1.Matching_MATCHING_ALL_WORDS, 1
			res, err := server.Search.Search(ctx, req)
			if err != nil {
				return err
			}

			total, scanned := int(res.GetTotal().GetCount()), c.countByScan(req.GetQuery())
			r.tooLow.add(total < scanned)
			r.equal.add(total == scanned)
		}
	}
	return nil
}
