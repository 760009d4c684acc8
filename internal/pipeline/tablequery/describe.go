package tablequery

import (
	"cmp"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// A description is meant for a prompt.
const (
	maxDescribedTables  = 8
	maxDescribedColumns = 100
	maxOtherTables      = 1000
	sampleRows          = 3
	maxSampleRunes      = 60
	// A column with up to maxCategories values lists them all, and any other lists a few.
	maxCategories = 16
	fewValues     = 4
)

// describe describes the first tables, or only the one with a name if that exists.
func (db *database) describe(only string) *Response {
	tables := slices.DeleteFunc(slices.Clone(db.tables), func(t *table) bool { return t.isTotals })
	if t := db.find(only); t != nil {
		tables = []*table{t}
	}

	out := &Response{Misfits: boundNotes(db.misfits)}
	for i, t := range tables[:min(len(tables), maxOtherTables)] {
		if i >= maxDescribedTables {
			out.Others = append(out.Others, t.name)
			continue
		}

		described, notes := t.describe()
		out.Tables = append(out.Tables, described)
		db.addAll(notes)
	}
	db.writeTo(out)
	return out
}

func (t *table) describe() (out Table, found notes) {
	out = Table{Name: t.name, RowCount: t.rows, Sample: make([][]string, min(t.rows, sampleRows))}

	if more := len(t.columns) - maxDescribedColumns; more > 0 {
		t.notef("%s has %s.", Quote(t.name), plural(more, "more column"))
	}

	var columns []*typedColumn
	hasSum := make(map[string]bool)
	for _, c := range t.columns[:min(len(t.columns), maxDescribedColumns)] {
		typed := c.convert()
		out.Columns = append(out.Columns, typed.describe())
		columns = append(columns, typed)
		hasSum[c.name] = typed.typ == Number
		if hasSum[c.name] && c.repeatsMerged() {
			found.add(true, c.mergeWarning())
		}
		for i := range out.Sample {
			out.Sample[i] = append(out.Sample[i], shorten(formatValue(typed.values[i]), maxSampleRunes))
		}
	}

	for _, d := range (loadedTable{t, columns}).allDoubts() {
		found.add(true, d.text)
	}
	found.addAll(t.notesOn(columns, func(column string) bool { return hasSum[column] }))
	return out, found
}

func (c *typedColumn) describe() Column {
	present := slices.DeleteFunc(slices.Clone(c.values), func(v any) bool { return v == nil })
	out := Column{Name: c.name, Type: c.typ, Unit: c.unit, Empty: len(c.values) - len(present)}

	switch {
	case len(present) == 0:
	case c.typ == Number:
		byValue := func(a, b any) int { return cmp.Compare(floatOf(a), floatOf(b)) }
		out.Min = formatValue(slices.MinFunc(present, byValue))
		out.Max = formatValue(slices.MaxFunc(present, byValue))
		out.Sum = exactSum(present)
	case c.typ == Date || c.typ == DateTime:
		byText := func(a, b any) int { return cmp.Compare(formatValue(a), formatValue(b)) }
		out.Min = formatValue(slices.MinFunc(present, byText))
		out.Max = formatValue(slices.MaxFunc(present, byText))
	default:
		out.Values, out.Distinct = frequentValues(present)
	}
	return out
}

func floatOf(number any) float64 {
	if i, ok := number.(int64); ok {
		return float64(i)
	}
	x, _ := number.(float64)
	return x
}

// exactSum adds numbers without rounding errors that grow with their count.
func exactSum(numbers []any) string {
	const bits = 128

	sum := new(big.Float).SetPrec(bits)
	term := new(big.Float).SetPrec(bits)
	for _, n := range numbers {
		if i, ok := n.(int64); ok {
			term.SetInt64(i)
		} else {
			term.SetFloat64(floatOf(n))
		}
		sum.Add(sum, term)
	}

	if i, accuracy := sum.Int64(); accuracy == big.Exact {
		return formatValue(i)
	}
	x, _ := sum.Float64()
	return celltext.FormatNumber(x)
}

// frequentValues counts values as GROUP BY does.
func frequentValues(values []any) (frequent []ValueCount, distinct int) {
	type group struct {
		ValueCount
		first int
	}
	groups := make(map[string]*group)
	for i, v := range values {
		text := formatValue(v)
		key := foldASCII(text)
		if groups[key] == nil {
			groups[key] = &group{ValueCount: ValueCount{Value: text}, first: i}
		}
		groups[key].Count++
	}

	sorted := slices.SortedFunc(maps.Values(groups), func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.first, b.first))
	})
	if len(sorted) > maxCategories {
		sorted = sorted[:fewValues]
	}
	for _, g := range sorted {
		frequent = append(frequent, ValueCount{Value: shorten(g.Value, maxSampleRunes), Count: g.Count})
	}
	return frequent, len(groups)
}

// foldASCII returns a key that is equal for texts that SQLite's NOCASE collation takes for equal.
func foldASCII(text string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, text)
}

// formatValue writes a value of SQLite. NULL is the empty string.
func formatValue(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return v
	case []byte:
		return string(v)
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return celltext.FormatNumber(v)
	}
	return fmt.Sprint(value)
}

// shorten returns a text on one line, and truncates it.
func shorten(text string, maxRunes int) string { return clip.Runes(core.Collapse(text), maxRunes) }
