package tracingtest

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/otlp/common/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/otlp/trace/v1"
)

// Span is a received span.
type Span struct {
	Trace, ID, Parent string // in hexadecimal; Parent is "" at the root
	Name, Node        string
	Kind              trace.Span_SpanKind
	Start, End        time.Time
	Failure           string
	Attributes        map[string]string
	Events            []string
	Links             []string // ids of linked traces
}

func spanOf(by *resource.Resource, s *trace.Span) Span {
	out := Span{
		Trace:      hex.EncodeToString(s.GetTraceId()),
		ID:         hex.EncodeToString(s.GetSpanId()),
		Parent:     hex.EncodeToString(s.GetParentSpanId()),
		Name:       s.GetName(),
		Node:       attributes(by.GetAttributes())["service.instance.id"],
		Kind:       s.GetKind(),
		Start:      time.Unix(0, int64(s.GetStartTimeUnixNano())),
		End:        time.Unix(0, int64(s.GetEndTimeUnixNano())),
		Attributes: attributes(s.GetAttributes()),
	}
	if s.GetStatus().GetCode() == trace.Status_STATUS_CODE_ERROR {
		out.Failure = cmp.Or(s.GetStatus().GetMessage(), "error")
	}
	for _, e := range s.GetEvents() {
		out.Events = append(out.Events, e.GetName())
	}
	for _, l := range s.GetLinks() {
		out.Links = append(out.Links, hex.EncodeToString(l.GetTraceId()))
	}
	return out
}

func attributes(all []*common.KeyValue) map[string]string {
	out := make(map[string]string, len(all))
	for _, a := range all {
		switch v := a.GetValue().GetValue().(type) {
		case *common.AnyValue_StringValue:
			out[a.GetKey()] = v.StringValue
		case *common.AnyValue_IntValue:
			out[a.GetKey()] = fmt.Sprint(v.IntValue)
		case *common.AnyValue_DoubleValue:
			out[a.GetKey()] = fmt.Sprintf("%.3g", v.DoubleValue)
		}
	}
	return out
}

// Of returns the spans of one trace.
func Of(all []Span, trace string) []Span {
	return slices.DeleteFunc(slices.Clone(all), func(s Span) bool { return s.Trace != trace })
}

// Tree renders spans below their parents, ordered by start time.
func Tree(all []Span) string {
	below, known := map[string][]Span{}, map[string]bool{}
	for _, s := range all {
		known[s.ID] = true
	}
	for _, s := range all {
		parent := s.Parent
		if !known[parent] {
			parent = "" // the parent was not received
		}
		below[parent] = append(below[parent], s)
	}
	var out strings.Builder
	var show func(parent, lead string)
	show = func(parent, lead string) {
		children := below[parent]
		slices.SortStableFunc(children, func(a, b Span) int { return a.Start.Compare(b.Start) })
		for i, s := range children {
			branch, next := "├─ ", "│  "
			if i == len(children)-1 {
				branch, next = "└─ ", "   "
			}
			if parent == "" {
				branch, next = "", ""
			}
			fmt.Fprintf(&out, "%s%s%s  %s  %s  %s\n",
				lead, branch, s.Name, s.Node, s.End.Sub(s.Start).Round(10*time.Microsecond), s.details())
			show(s.ID, lead+next)
		}
	}
	show("", "")
	return out.String()
}

// details formats the attributes and events of a span.
func (s Span) details() string {
	var words []string
	for _, key := range slices.Sorted(maps.Keys(s.Attributes)) {
		words = append(words, key+"="+s.Attributes[key])
	}
	words = append(words, s.Events...)
	return strings.Join(words, " ")
}
