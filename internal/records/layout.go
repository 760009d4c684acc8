package records

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/settings"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// BatchID derives a valid batch id from a name.
func BatchID(name string) string {
	const maxBatchID = 64

	id := DocumentID(name)
	return strings.TrimLeft(id[max(0, len(id)-maxBatchID):], "-._")
}

// LayoutOf converts a declaration.
func LayoutOf(d *v1.TableDeclaration) settings.TableLayout {
	return settings.TableLayout{
		Sheet:          d.GetSheet(),
		HeaderRow:      int(d.GetHeaderRow()),
		HeaderRowCount: int(d.GetHeaderRowCount()),
		NoHeader:       d.GetNoHeader(),
		Types:          d.GetColumnTypes(),
		Totals:         d.GetTotals(),
		FooterRowCount: int(d.GetFooterRowCount()),
		NoTotals:       d.GetNoTotals(),
	}
}

// LayoutWithin converts the declaration of a file or of one of its sheets, which may have been made by name alone.
func LayoutWithin(d *v1.TableDeclaration, file string) settings.TableLayout {
	l := LayoutOf(d)
	if d.GetDocumentId() == "" {
		parts, depth := strings.Split(d.GetTable(), "/"), strings.Count(file, "/")+1
		l.Sheet = strings.Join(parts[min(depth, len(parts)):], "/")
	}
	return l
}

// FlagsOf writes a declaration as the flags of "granary table declare", so that a user can copy and change them.
func FlagsOf(l settings.TableLayout) string {
	var flags []string
	add := func(isSet bool, format string, args ...any) {
		if isSet {
			flags = append(flags, fmt.Sprintf(format, args...))
		}
	}
	quote := func(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

	add(l.HeaderRow != 0, "--header %d", l.HeaderRow)
	add(l.HeaderRowCount != 0, "--header-rows %d", l.HeaderRowCount)
	add(l.NoHeader, "--no-header")
	for _, name := range slices.Sorted(maps.Keys(l.Types)) {
		flags = append(flags, "--type "+quote(name+"="+l.Types[name]))
	}
	for _, text := range l.Totals {
		flags = append(flags, "--total "+quote(text))
	}
	add(l.FooterRowCount != 0, "--footer-rows %d", l.FooterRowCount)
	add(l.NoTotals, "--no-totals")
	return strings.Join(flags, " ")
}
