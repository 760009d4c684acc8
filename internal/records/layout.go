package records

import (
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
