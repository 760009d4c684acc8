package textdoc

import (
	"cmp"
	"encoding/json"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// jsonFeedItem has the fields of a JSON Feed and of its items.
type jsonFeedItem struct {
	Version, Title, Description, Summary, URL, Language string

	Home          string `json:"home_page_url"`
	HTML          string `json:"content_html"`
	Text          string `json:"content_text"`
	Published     string `json:"date_published"`
	Author        struct{ Name string }
	Authors, Tags json.RawMessage
	Items         json.RawMessage
}

func isJSONFeed(text string) bool {
	return strings.Contains(text, "jsonfeed.org/version/") || strings.Contains(text, `jsonfeed.org\/version\/`)
}

// parseJSONFeed reads a JSON Feed. A document that only mentions the format, or violates it, is read as generic
// JSON.
func parseJSONFeed(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	var feed jsonFeedItem
	if json.Unmarshal([]byte(t.Text), &feed) != nil || !isJSONFeed(feed.Version) {
		return flattenJSON(j, t)
	}
	f := &feedWriter{b: j.NewBuilder()}
	err := feed.fill(j, &f.head)
	if err == nil {
		err = eachJSON(j, feed.Items, func(item jsonFeedItem) error {
			var e feedEntry
			if err := item.fill(j, &e); err != nil {
				return err
			}
			return f.entry(&e)
		})
	}
	if err != nil {
		return flattenJSON(j, t) // which reports an exceeded limit again
	}
	return f.done(core.TypeJSON, t)
}

func (i *jsonFeedItem) fill(j *core.Job, e *feedEntry) error {
	e.title, e.date, e.link, e.language = i.Title, i.Published, cmp.Or(i.URL, i.Home), i.Language
	for _, body := range []feedText{{Text: i.Description}, {Text: i.Summary}, {Text: i.Text}, {Text: i.HTML, isHTML: true}} {
		if body.Text != "" {
			e.bodies = append(e.bodies, body)
		}
	}
	e.authors = appendFeedValue(nil, i.Author.Name)
	err := eachJSON(j, i.Authors, func(a struct{ Name string }) error {
		e.authors = appendFeedValue(e.authors, a.Name)
		return nil
	})
	if err != nil {
		return err
	}
	return eachJSON(j, i.Tags, func(tag string) error {
		e.tags = appendFeedValue(e.tags, tag)
		return nil
	})
}
