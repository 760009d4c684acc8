package tablequery

import (
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// scaleSet says in which ways the records of a column store percentages.
type scaleSet struct{ fraction, number, text bool }

func (s *scaleSet) add(f Field) {
	s.fraction = s.fraction || f.Scale == kb.ScaleFraction
	s.number = s.number || f.Scale == kb.ScaleNumber
	s.text = s.text || strings.HasSuffix(f.Text, "%")
}

// warnOfMixedScales covers a table of several imports, and one that was converted only in part.
func (c *column) warnOfMixedScales(out *notes) {
	hasPercents := c.scales.number || c.scales.text && c.declaredType != settings.FractionType
	if c.scales.fraction && hasPercents {
		out.warnf("In %s, some records have 0.15 for 15%%, and others 15. "+
			"Declare the column as a fraction in each of their tables, and import those again.", Quote(c.name))
	}
}
