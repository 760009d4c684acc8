package parse

import "encoding/xml"

// odfLists keeps the counts that a later list may go on with.
type odfLists struct {
	byID     map[string]*listCounter
	byStyle  map[string]*listCounter // of the last list of each style
	headings listCounter
}

// odfPlace is where in a list a paragraph stands; the zero value is outside of any.
type odfPlace struct {
	depth   int
	style   string
	counter *listCounter
	item    *odfItem
}

// odfItem is an item of a list. Its first paragraph gets the number.
type odfItem struct {
	counted bool
	from    string
}

func (r *odfReader) list(w *xmlWalk, e xml.StartElement, b *builder, at odfPlace) error {
	at.style = firstOf(attr(e, "style-name"), at.style)
	if at.depth++; at.depth == 1 {
		at.counter = r.lists.counterOf(e, at.style, r.job.lim.Blocks)
	} else if at.depth <= listLevels && at.item.counted && attr(e, "continue-numbering") != "true" {
		at.counter.restartBelow(at.depth - 2)
	}
	return w.children(func(e xml.StartElement) error {
		in := at
		in.style = firstOf(attr(e, "style-override"), at.style)
		in.item = &odfItem{counted: e.Name.Local == "list-header", from: attr(e, "start-value")}
		return r.blocks(w, b, in)
	})
}

func (l *odfLists) counterOf(list xml.StartElement, style string, most int) *listCounter {
	c := l.byID[attr(list, "continue-list")]
	if c == nil && attr(list, "continue-numbering") == "true" {
		c = l.byStyle[style]
	}
	if c == nil {
		c = &listCounter{}
	}
	if len(l.byID)+len(l.byStyle) < most {
		if id := attr(list, "id"); id != "" {
			l.byID[id] = c
		}
		l.byStyle[style] = c
	}
	return c
}

// numbered reads a paragraph that names its list instead of standing in it.
func (r *odfReader) numbered(w *xmlWalk, e xml.StartElement, b *builder) error {
	id := attr(e, "list-id")
	c := r.lists.byID[id]
	if c == nil {
		if c = new(listCounter); len(r.lists.byID) < r.job.lim.Blocks {
			r.lists.byID[id] = c
		}
	}
	return r.blocks(w, b, odfPlace{odfLevelIndex(attr(e, "level")) + 1, attr(e, "style-name"), c, &odfItem{from: attr(e, "start-value")}})
}

// label counts a paragraph or heading and gives its number, if it has one.
func (r *odfReader) label(e xml.StartElement, style odfStyle, at odfPlace) string {
	switch {
	case attr(e, "is-list-header") == "true":
	case at.item != nil && !at.item.counted:
		at.item.counted = true
		name := firstOf(at.style, style.list)
		list, counter := r.styles.lists[name], at.counter
		if list == nil && e.Name.Local == "h" {
			list, counter = r.styles.outline, &r.lists.headings
		}
		return list.next(counter, min(at.depth, listLevels)-1, at.item.from)
	case at.item == nil && e.Name.Local == "h" && style.list != odfNoList:
		from := ""
		if attr(e, "restart-numbering") == "true" {
			from = firstOf(attr(e, "start-value"), "1")
		}
		return r.styles.outline.next(&r.lists.headings, odfLevelIndex(firstOf(attr(e, "outline-level"), attr(e, "level"))), from)
	}
	return ""
}
