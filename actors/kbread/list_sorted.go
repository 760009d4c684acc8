package kbread

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// documentOrder is a parsed order_by.
type documentOrder struct {
	*column.Order
	value   func(*kb.Document) (string, kb.ValueType)
	field   filter.Field
	indexed bool // the search index has the field
}

// creationOrder is the order of a list without order_by: no document has a value.
func creationOrder(descending bool) documentOrder {
	return documentOrder{
		Order:   &column.Order{Descending: descending},
		field:   filter.Field{Kind: filter.KindDocument},
		indexed: true,
		value:   func(*kb.Document) (string, kb.ValueType) { return "", kb.ValueText },
	}
}

func timeValue(t time.Time) (string, kb.ValueType) {
	if t.IsZero() {
		return "", kb.ValueTime
	}
	return kb.TimeText(t), kb.ValueTime
}

var sortFields = map[string]func(*kb.Document) (string, kb.ValueType){
	"name":  func(d *kb.Document) (string, kb.ValueType) { return cmp.Or(d.Name, d.ID), kb.ValueText },
	"title": func(d *kb.Document) (string, kb.ValueType) { return d.Content.Title, kb.ValueText },
	"type": func(d *kb.Document) (string, kb.ValueType) {
		return cmp.Or(d.Content.MediaType, d.MediaType), kb.ValueText
	},
	"language": func(d *kb.Document) (string, kb.ValueType) { return d.Content.Language, kb.ValueText },
	"created":  func(d *kb.Document) (string, kb.ValueType) { return timeValue(d.Created) },
	"date":     func(d *kb.Document) (string, kb.ValueType) { return timeValue(d.OwnDate(&d.Content)) },
	"updated":  func(d *kb.Document) (string, kb.ValueType) { return timeValue(d.Updated) },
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
	o = documentOrder{Order: &column.Order{Descending: descending}, value: sortFields[field]}
	o.field, o.indexed = filter.ParseField(field)
	if key, ok := filter.MetadataKey(field); ok {
		o.value = func(d *kb.Document) (string, kb.ValueType) { return d.Metadata[key], d.Types[key] }
	}
	if o.value == nil {
		return o, wire.InvalidFieldError(
			"order_by",
			fmt.Sprintf(
				`cannot sort by %q; use name, title, type, language, date, created, updated, size or metadata.KEY, optionally followed by " desc"`,
				field,
			),
		)
	}
	return o, nil
}

func (o documentOrder) keyOf(d *kb.Document) column.SortKey {
	text, typ := o.value(d)
	return o.KeyOf(text, typ, d.CreatedSeq)
}

// sortToken returns the page token after a key. A document whose value stays the same is therefore
// neither repeated nor skipped while others change.
func sortToken(k column.SortKey) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "s%c%d %s", k.Class, k.Created, k.Text))
}

func parseSortToken(token string) (k column.SortKey, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(data) < 2 || data[0] != 's' {
		return k, false
	}
	number, text, _ := strings.Cut(string(data[2:]), " ")
	created, err := strconv.ParseInt(number, 10, 64)
	return column.NewSortKey(column.SortClass(data[1]), text, created), err == nil
}

// sorted reads all candidates, and yields in the query's order as many as its page needs.
func (l *Lister) sorted(
	q *Query,
	candidates iter.Seq[*kb.Document],
	listed func(*kb.Document) bool,
) iter.Seq[*kb.Document] {
	inState := l.stateFilter(q.request.GetStates())
	top := topk.New(int(q.request.GetSkip())+q.pageSize()+1, q.order.Compare)
	for d := range candidates {
		if !inState(d) || !listed(d) {
			continue
		}
		if key := q.order.keyOf(d); q.after == nil || q.order.Compare(key, *q.after) > 0 {
			top.Add(key)
		}
	}
	var docs []*kb.Document
	for _, key := range top.Sorted() {
		docs = slices.AppendSeq(docs, l.Docs.Between(key.Created, key.Created).All)
	}
	return slices.Values(docs)
}
