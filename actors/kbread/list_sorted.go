package kbread

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// sortKey is the position of a document in a sorted list. A page token holds the last one, so a
// document whose value stays the same is neither repeated nor skipped while others change.
type sortKey struct {
	class   sortClass
	text    string
	number  kb.Number // for sortNumber
	created int64     // breaks ties
}

type sortClass byte

const (
	sortNumber  sortClass = 'n'
	sortText    sortClass = 't'
	sortMissing sortClass = 'z'
)

// maxSortText is how many bytes of a value decide its position. They must fit a page token.
const maxSortText = 256

// sortKeyOf returns the key of a value. As in filters, text that is a number compares as one.
func sortKeyOf(text string, typ kb.ValueType) sortKey {
	if text = text[:min(len(text), maxSortText)]; text == "" {
		return sortKey{class: sortMissing}
	}
	if typ == kb.ValueTime {
		return sortKey{class: sortText, text: strings.ToLower(strings.TrimSuffix(text, "Z"))} // 12:00:00 precedes 12:00:00.5
	}
	if c := text[len(text)-1]; '0' <= c && c <= '9' { // excludes NaN, and spares most texts a failed parse
		if n, ok := kb.NumberOf(text); ok {
			return sortKey{class: sortNumber, text: text, number: n}
		}
	}
	text = strings.ToLower(text)
	return sortKey{class: sortText, text: text[:min(len(text), maxSortText)]}
}

// documentOrder is a parsed order_by.
type documentOrder struct {
	value      func(*kb.Document) (string, kb.ValueType)
	descending bool
	collator   *collate.Collator // not safe for concurrent use
}

func timeValue(t time.Time) (string, kb.ValueType) { return kb.TimeText(t), kb.ValueTime }

var sortFields = map[string]func(*kb.Document) (string, kb.ValueType){
	"name":  func(d *kb.Document) (string, kb.ValueType) { return cmp.Or(d.Name, d.ID), kb.ValueText },
	"title": func(d *kb.Document) (string, kb.ValueType) { return d.Content.Title, kb.ValueText },
	"type": func(d *kb.Document) (string, kb.ValueType) {
		return cmp.Or(d.Content.MediaType, d.MediaType), kb.ValueText
	},
	"language": func(d *kb.Document) (string, kb.ValueType) { return d.Content.Language, kb.ValueText },
	"created":  func(d *kb.Document) (string, kb.ValueType) { return timeValue(d.Created) },
	"date": func(d *kb.Document) (string, kb.ValueType) {
		if t := d.OwnDate(&d.Content); !t.IsZero() {
			return timeValue(t)
		}
		return "", kb.ValueTime
	},
	"updated": func(d *kb.Document) (string, kb.ValueType) { return timeValue(d.Updated) },
	"size": func(d *kb.Document) (string, kb.ValueType) {
		return strconv.FormatInt(d.Source.Size, 10), kb.ValueNumber
	},
}

func parseOrder(r *granaryv1.ListDocumentsRequest) (o documentOrder, err error) {
	if r.GetOrder() != granaryv1.ListOrder_LIST_ORDER_UNSPECIFIED || r.GetAfter() != "" {
		return o, wire.InvalidFieldError("order_by", "cannot be combined with order or after")
	}
	field, descending := strings.CutSuffix(strings.TrimSpace(r.GetOrderBy()), " desc")
	if !descending {
		field = strings.TrimSuffix(field, " asc")
	}
	field = strings.TrimSpace(field)
	o = documentOrder{value: sortFields[field], descending: descending, collator: collate.New(language.Und)}
	if key, ok := filter.MetadataKey(field); ok {
		o.value = func(d *kb.Document) (string, kb.ValueType) { return d.Metadata[key], d.Types[key] }
	}
	if o.value == nil {
		return o, wire.InvalidFieldError("order_by",
			fmt.Sprintf(`cannot sort by %q; use name, title, type, language, date, created, updated, size or metadata.KEY, optionally followed by " desc"`, field))
	}
	return o, nil
}

// compare puts numbers before texts and missing values last, in both directions. Texts are in
// the order of the Unicode Collation Algorithm.
func (o documentOrder) compare(a, b sortKey) int {
	if a.class != b.class {
		return cmp.Compare(a.class, b.class)
	}
	var order int
	if a.class == sortNumber {
		order = a.number.Compare(b.number)
	} else if a.text != b.text {
		order = o.collator.CompareString(a.text, b.text)
	}
	if order = cmp.Or(order, cmp.Compare(a.created, b.created)); o.descending {
		return -order
	}
	return order
}

// keyOf returns the key of a document. A list counts as the item that comes first in the order.
func (o documentOrder) keyOf(d *kb.Document) sortKey {
	first := sortKey{class: sortMissing}
	for text, typ := range kb.MetadataValues(o.value(d)) {
		if key := sortKeyOf(text, typ); o.compare(key, first) < 0 {
			first = key
		}
	}
	first.created = d.CreatedSeq
	return first
}

func (k sortKey) token() string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "s%c%d %s", k.class, k.created, k.text))
}

func parseSortToken(token string) (k sortKey, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) < 2 || data[0] != 's' {
		return k, false
	}
	created, text, _ := strings.Cut(string(data[2:]), " ")
	k = sortKey{class: sortClass(data[1]), text: text}
	k.number, _ = kb.NumberOf(text)
	k.created, err = strconv.ParseInt(created, 10, 64)
	return k, err == nil
}

// sortedPage returns the page of the matching documents that a request with order_by asks for.
func sortedPage(docs kb.View, r *granaryv1.ListDocumentsRequest, match func(*kb.Document) bool) (page []*kb.Document, nextToken string, err error) {
	order, err := parseOrder(r)
	if err != nil {
		return nil, "", err
	}
	after, ok := parseSortToken(r.GetPageToken())
	if !ok && r.GetPageToken() != "" {
		return nil, "", wire.PageTokenError()
	}
	type entry struct {
		sortKey
		doc *kb.Document
	}
	size, skip := wire.PageSize(r.GetPageSize(), 1000), int(r.GetSkip())
	top := topk.New(skip+size+1, func(a, b entry) int { return order.compare(a.sortKey, b.sortKey) })
	visit := docs.All
	if order.descending { // values often rise with time, and the selector is fastest if the best come first
		visit = docs.Backward
	}
	for d := range visit {
		if !match(d) {
			continue
		}
		if key := order.keyOf(d); !ok || order.compare(key, after) > 0 {
			top.Add(entry{key, d})
		}
	}
	entries := top.Sorted()
	if entries = entries[min(skip, len(entries)):]; len(entries) > size {
		entries, nextToken = entries[:size], entries[size-1].token()
	}
	for _, e := range entries {
		page = append(page, e.doc)
	}
	return page, nextToken, nil
}
