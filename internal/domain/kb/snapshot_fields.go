package kb

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"
)

// fieldCoder encodes or decodes fields, so that one field list serves both directions.
type fieldCoder interface {
	number(*int64)
	count(*int)
	small(*uint8)
	flag(*bool)
	text(*string)
	time(*time.Time)
	numbers(*[]int64)
	metadata(*map[string]string, *ValueTypes)
	live(**Live)
}

// fieldWriter zeroes each field that it encodes, so whatever remains in the value is unencoded. It
// never modifies data that a field points to.
type fieldWriter struct {
	out  []byte
	rest Live
}

func takeAndZero[T any](field *T) (v T) {
	v, *field = *field, v
	return v
}

func (w *fieldWriter) put(n int64) { w.out = binary.AppendVarint(w.out, n) }

func (w *fieldWriter) number(n *int64) { w.put(takeAndZero(n)) }

func (w *fieldWriter) count(n *int) { w.put(int64(takeAndZero(n))) }

func (w *fieldWriter) small(n *uint8) { w.put(int64(takeAndZero(n))) }

func (w *fieldWriter) flag(b *bool) { w.putBool(takeAndZero(b)) }

func (w *fieldWriter) putBool(b bool) bool {
	if b {
		w.put(1)
	} else {
		w.put(0)
	}
	return b
}

func (w *fieldWriter) text(s *string) {
	w.put(int64(len(*s)))
	w.out = append(w.out, takeAndZero(s)...)
}

func (w *fieldWriter) time(field *time.Time) {
	t := takeAndZero(field)
	w.put(t.Unix())
	w.put(int64(t.Nanosecond()))
}

func (w *fieldWriter) numbers(list *[]int64) {
	w.put(int64(len(*list)))
	for _, n := range takeAndZero(list) {
		w.put(n)
	}
}

func (w *fieldWriter) metadata(values *map[string]string, types *ValueTypes) {
	writeMap(w, takeAndZero(values), func(s string) { w.text(&s) })
	writeMap(w, takeAndZero(types), func(t ValueType) { w.put(int64(t)) })
}

func writeMap[V any](w *fieldWriter, m map[string]V, write func(V)) {
	w.put(int64(len(m)))
	if len(m) == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(m)) {
		v := m[key]
		w.text(&key)
		write(v)
	}
}

func (w *fieldWriter) live(l **Live) {
	if !w.putBool(*l != nil) {
		return
	}
	w.rest = *takeAndZero(l)
	w.rest.common(w)
	if !isZero(&w.rest) {
		*l = new(w.rest)
	}
}

// fieldReader decodes one record. Reading past the end yields zero values and sets failed.
type fieldReader struct {
	in     []byte // what is left
	texts  string // the whole record: its texts share one allocation
	failed bool
}

func (r *fieldReader) next() int64 {
	n, used := binary.Varint(r.in)
	if used <= 0 {
		r.failed = true
		return 0
	}
	r.in = r.in[used:]
	return n
}

// length reads an element count. Each element takes at least one byte.
func (r *fieldReader) length() int {
	n := r.next()
	if n < 0 || n > int64(len(r.in)) {
		r.failed = true
		return 0
	}
	return int(n)
}

func (r *fieldReader) nextText() string {
	n := r.length()
	at := len(r.texts) - len(r.in)
	r.in = r.in[n:]
	return r.texts[at : at+n]
}

func (r *fieldReader) number(n *int64) { *n = r.next() }

func (r *fieldReader) count(n *int) { *n = int(r.next()) }

func (r *fieldReader) small(n *uint8) { *n = uint8(r.next()) }

func (r *fieldReader) flag(b *bool) { *b = r.next() != 0 }

func (r *fieldReader) text(s *string) { *s = r.nextText() }

func (r *fieldReader) time(t *time.Time) { *t = time.Unix(r.next(), r.next()).UTC() }

func (r *fieldReader) numbers(list *[]int64) {
	if n := r.length(); n > 0 {
		*list = make([]int64, n)
		for i := range n {
			(*list)[i] = r.next()
		}
	}
}

func (r *fieldReader) metadata(values *map[string]string, types *ValueTypes) {
	*values = readMap(r, r.nextText)
	*types = readMap(r, func() ValueType { return ValueType(r.next()) })
}

func readMap[V any](r *fieldReader, read func() V) map[string]V {
	n := r.length()
	if n == 0 {
		return nil
	}
	m := make(map[string]V, n)
	for range n {
		key := r.nextText()
		m[key] = read()
	}
	return m
}

func (r *fieldReader) live(l **Live) {
	if r.next() == 0 {
		return
	}
	if *l == nil { // otherwise it already holds its rare fields
		*l = new(Live)
	}
	(*l).common(r)
}
