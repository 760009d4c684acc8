package office

import (
	"cmp"
	"encoding/xml"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// odfLists holds the counters that a later list may continue.
type odfLists struct {
	byID     map[string]*core.ListCounter
	byStyle  map[string]*core.ListCounter // of the last list of each style
	headings core.ListCounter
}

// odfListPosition is a paragraph's position in a list. The zero value is outside of any list.
type odfListPosition struct {
	depth   int
	style   string
	counter *core.ListCounter
	item    *odfItem
}

// odfItem is an item of a list. Its first paragraph gets the number.
type odfItem struct {
	counted bool
	from    string
}

func (r *odfReader) list(w *core.XMLWalk, e xml.StartElement, b *core.Builder, at odfListPosition) error {
	at.style = cmp.Or(core.Attr(e, "style-name"), at.style)
	at.depth++
	if at.depth == 1 {
		at.counter = r.lists.counterOf(e, at.style, r.job.Limits.Blocks)
	} else if at.depth <= core.ListLevels && at.item.counted && core.Attr(e, "continue-numbering") != "true" {
		at.counter.RestartBelow(at.depth - 2)
	}
	return w.Children(func(e xml.StartElement) error {
		in := at
		in.style = cmp.Or(core.Attr(e, "style-override"), at.style)
		in.item = &odfItem{counted: e.Name.Local == "list-header", from: core.Attr(e, "start-value")}
		return r.blocks(w, b, in)
	})
}

func (l *odfLists) counterOf(list xml.StartElement, style string, maxCounters int) *core.ListCounter {
	c := l.byID[core.Attr(list, "continue-list")]
	if c == nil && core.Attr(list, "continue-numbering") == "true" {
		c = l.byStyle[style]
	}
	if c == nil {
		c = &core.ListCounter{}
	}
	if len(l.byID)+len(l.byStyle) < maxCounters {
		if id := core.Attr(list, "id"); id != "" {
			l.byID[id] = c
		}
		l.byStyle[style] = c
	}
	return c
}

// numbered reads a numbered-paragraph element, which refers to its list by id instead of being nested in it.
func (r *odfReader) numbered(w *core.XMLWalk, e xml.StartElement, b *core.Builder) error {
	id := core.Attr(e, "list-id")
	c := r.lists.byID[id]
	if c == nil {
		if c = new(core.ListCounter); len(r.lists.byID) < r.job.Limits.Blocks {
			r.lists.byID[id] = c
		}
	}
	return r.blocks(
		w,
		b,
		odfListPosition{
			odfLevelIndex(core.Attr(e, "level")) + 1,
			core.Attr(e, "style-name"),
			c,
			&odfItem{from: core.Attr(e, "start-value")},
		},
	)
}

// label advances the numbering of a paragraph or heading, and returns its label, if any.
func (r *odfReader) label(e xml.StartElement, style odfStyle, at odfListPosition) string {
	switch {
	case core.Attr(e, "is-list-header") == "true":
	case at.item != nil && !at.item.counted:
		at.item.counted = true
		name := cmp.Or(at.style, style.list)
		list, counter := r.styles.lists[name], at.counter
		if list == nil && e.Name.Local == "h" {
			list, counter = r.styles.outline, &r.lists.headings
		}
		return list.next(counter, min(at.depth, core.ListLevels)-1, at.item.from)
	case at.item == nil && e.Name.Local == "h" && style.list != odfNoList:
		from := ""
		if core.Attr(e, "restart-numbering") == "true" {
			from = cmp.Or(core.Attr(e, "start-value"), "1")
		}
		return r.styles.outline.next(
			&r.lists.headings,
			odfLevelIndex(cmp.Or(core.Attr(e, "outline-level"), core.Attr(e, "level"))),
			from,
		)
	}
	return ""
}
