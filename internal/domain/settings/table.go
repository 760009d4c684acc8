package settings

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// TableLayout is what a user has declared about a table. What it leaves open is guessed. See
// granary.v1.TableDeclaration for its fields.
type TableLayout struct {
	Sheet string `json:"sheet,omitempty"` // "": the first

	HeaderRow      int  `json:"header_row,omitempty"`
	HeaderRowCount int  `json:"header_row_count,omitempty"`
	NoHeader       bool `json:"no_header,omitempty"`

	Types map[string]string `json:"types,omitempty"`

	Totals         []string `json:"totals,omitempty"`
	FooterRowCount int      `json:"footer_row_count,omitempty"`
	NoTotals       bool     `json:"no_totals,omitempty"`
}

const maxLayoutBytes = 8 << 10

// FractionType is the type of a column of numbers in which 15% is 0.15.
const FractionType = "fraction"

var columnTypes = []string{
	"text", "number", "number:point", "number:comma", FractionType, "date", "date:dmy", "date:mdy", "date:ymd",
}

// DeclaresFractions reports whether some column has [FractionType].
func (l TableLayout) DeclaresFractions() bool {
	return slices.Contains(slices.Collect(maps.Values(l.Types)), FractionType)
}

// DeclaresHeader reports whether the header is not to be guessed.
func (l TableLayout) DeclaresHeader() bool { return l.HeaderRow > 0 || l.NoHeader }

// DeclaresTotals reports whether the totals are not to be guessed.
func (l TableLayout) DeclaresTotals() bool {
	return len(l.Totals) > 0 || l.FooterRowCount > 0 || l.NoTotals
}

// IsEmpty reports whether everything is left open.
func (l TableLayout) IsEmpty() bool {
	return !l.DeclaresHeader() && !l.DeclaresTotals() && len(l.Types) == 0
}

// TypeOf returns the declared type of a column, or "". It ignores case, as SQL does.
func (l TableLayout) TypeOf(column string) string {
	for name, typ := range l.Types {
		if strings.EqualFold(name, column) {
			return typ
		}
	}
	return ""
}

// Check rejects unknown types and contradictions.
func (l TableLayout) Check() error {
	switch {
	case l.NoHeader && l.HeaderRow > 0:
		return errors.New("a table cannot have both a header row and no header")
	case l.HeaderRowCount > 0 && l.HeaderRow == 0:
		return errors.New("the number of header rows needs the row where the header begins")
	case l.NoTotals && (len(l.Totals) > 0 || l.FooterRowCount > 0):
		return errors.New("a table cannot have both total rows and no totals")
	case slices.ContainsFunc(l.Totals, func(text string) bool { return strings.Trim(text, "* ") == "" }):
		return errors.New("the text of a total must not match every row")
	}

	if data, _ := json.Marshal(l); len(data) > maxLayoutBytes { // it has only texts and numbers
		return fmt.Errorf("its texts are longer than %d KiB together", maxLayoutBytes>>10)
	}

	seen := make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(l.Types)) {
		if !slices.Contains(columnTypes, l.Types[name]) {
			return fmt.Errorf("the type of %q must be one of %s", name, strings.Join(columnTypes, ", "))
		}
		if seen[strings.ToLower(name)] {
			return fmt.Errorf("the column %q has two types", name)
		}
		seen[strings.ToLower(name)] = true
	}
	return nil
}

// LayoutOfSheet returns the last of a file's layouts that applies to a sheet, or the zero value.
func LayoutOfSheet(layouts []TableLayout, sheet string, isFirst bool) TableLayout {
	name := strings.Join(strings.Fields(sheet), " ")
	for _, l := range slices.Backward(layouts) {
		if l.Sheet == "" && isFirst || strings.EqualFold(l.Sheet, name) {
			return l
		}
	}
	return TableLayout{}
}
