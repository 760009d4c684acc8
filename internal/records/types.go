package records

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/sheet"
)

// bareNumber matches a number without a unit or another mark, which loses nothing as a JSON number.
var bareNumber = lazyregexp.New(`^[-−]?\d([\d.,\x{a0}\x{202f}]*\d)?([eE][-+]\d+)?$`)

// cellsOf returns the values of a field as package sheet takes them.
func (s *sample) cellsOf(name string) []sheet.Cell {
	values := s.values[name]
	return sheet.Sample(len(values), func(i int) sheet.Cell {
		c := sheet.Cell{Text: textOf(values[i])}
		if _, isNumber := values[i].(json.Number); isNumber || s.fractions[[2]string{name, c.Text}] {
			c.Type = sheet.Number
		}
		if celltext.IsPlaceholder(c.Text) { // which includes the errors of formulas
			return sheet.Cell{}
		}
		return c
	})
}

// inferTypes finds the notation of each field that has one.
func (s *sample) inferTypes(m *Mapping) {
	f := m.file
	m.conventions = &sheet.Conventions{
		Separator:        f.separator,
		DecimalSeparator: f.DecimalSeparator,
		DateOrder:        f.DateOrder,
	}
	for _, name := range s.names {
		m.conventions.Observe(s.cellsOf(name))
	}

	for _, name := range slices.Sorted(maps.Keys(f.layout.Types)) {
		if !slices.ContainsFunc(m.Columns, func(column string) bool { return strings.EqualFold(column, name) }) {
			f.Note(fmt.Sprintf("the file has no field %.64q, whose type is declared", name))
		}
	}

	for _, name := range m.List {
		m.notations[name] = separatedList
	}
	for _, name := range s.names {
		if !slices.Contains(m.List, name) {
			s.inferType(m, name)
		}
	}
}

// inferType sets the notation of a field, and notes what a user should check.
func (s *sample) inferType(m *Mapping, name string) {
	cells := s.cellsOf(name)
	_, isCell := s.values[name][0].(cell)
	read, format := m.notationOf(name, cells, isCell)
	isDeclared := m.file.layout.TypeOf(name) != ""
	if read != nil && format.Type == sheet.Number && format.Unit == "" && m.file.DecimalSeparator == "" && !isDeclared {
		if version := findVersion(name, cells); version != "" {
			m.file.Note(fmt.Sprintf("the field %.64q stays text, because %.40q looks like a version; "+
				`to read numbers, pass --decimal-separator "."`, name, version))
			m.notations[name] = nil
			return
		}
		m.losesZeros[name] = slices.ContainsFunc(cells, hasTrailingZero)
	}
	m.notations[name] = read

	if read == nil && format.Ambiguous != "" {
		option := "--date-order dmy, mdy or ymd"
		if format.Type == sheet.Number {
			option = `--decimal-separator "." or ","`
		}
		m.file.Note(fmt.Sprintf("the field %.64q stays text, because %.40q is ambiguous; pass %s",
			name, format.Ambiguous, option))
	}

	if number, date, ok := format.FindSerialDate(name, cells); ok && !isDeclared {
		m.file.Note(fmt.Sprintf("reading the field %.64q as numbers, but %.40q may be a spreadsheet's serial number "+
			"for %s; if so, format the column as dates and save the file again", name, number, date))
	}

	isOdd := func(c sheet.Cell) bool { return c.Type != sheet.Number && read(c.Text) == nil }
	if format.Type == sheet.Date {
		m.keepsStrings[name] = slices.ContainsFunc(cells, isOdd)
	}
	if read == nil || format.Type != sheet.Number {
		return
	}

	if format.Unit != "" {
		m.file.Note(fmt.Sprintf("reading the field %.64q as amounts in %s", name, format.Unit))
	}
	if at := slices.IndexFunc(cells, isOdd); at >= 0 {
		m.file.Note(fmt.Sprintf("in the field %.64q, %.40q is not a number like the other values",
			name, cells[at].Text))
		m.keepsStrings[name] = true
	}

	isMarked := func(c sheet.Cell) bool { return !bareNumber.MatchString(c.Text) }
	if format.Unit == "%" || format.Unit == "" && slices.ContainsFunc(cells, isMarked) {
		m.keepsStrings[name] = true
	}
}

// notationOf returns the notation of some values, or nil if they stay text. areCells is false for those of JSON,
// which has its own numbers, booleans and lists, but no amounts or dates.
func (m *Mapping) notationOf(name string, cells []sheet.Cell, areCells bool) (notation, sheet.Format) {
	declaredType := m.file.layout.TypeOf(name)
	format := m.conventions.FormatOf(declaredType, cells)
	isOtherThanList := func(c sheet.Cell) bool { return parseList(c.Text) == nil }

	switch {
	case format.Type == sheet.Date:
		return timeNotation(format), format
	case format.Type == sheet.Text && declaredType != "":
	case format.Type == sheet.Number && !areCells && format.Unit == "" && declaredType == "":
		return nil, sheet.Format{Type: sheet.Text}
	case format.Type == sheet.Number && !m.isGuess(format):
		return numberNotation(format), format
	case areCells && format.Type == sheet.Boolean:
		return parseBoolean, format
	case areCells && len(cells) > 0 && !slices.ContainsFunc(cells, isOtherThanList):
		return parseList, format
	}
	return nil, format
}

// isGuess reports whether the notation of numbers is too uncertain to store. A query warns of its guess each time,
// but a filter could not. 1.250 is taken as it stands if nothing in the file has a decimal comma.
func (m *Mapping) isGuess(format sheet.Format) bool {
	return strings.Contains(format.Ambiguous, ",") || format.Ambiguous != "" && m.conventions.MayHaveDecimalCommas()
}

// notationOfOne is [Mapping.notationOf] for a value of a field that the sample lacks.
func (m *Mapping) notationOfOne(name string, value any) notation {
	_, isCell := value.(cell)
	read, _ := m.notationOf(name, []sheet.Cell{{Text: textOf(value)}}, isCell)
	return read
}
