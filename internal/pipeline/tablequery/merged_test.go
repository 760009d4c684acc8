package tablequery

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

func TestOnlyASumThatRepeatsAMergedNumberWarns_L8(t *testing.T) {
	row := func(size, fee string, isMerged bool) []Field {
		return []Field{{Name: "size", Text: size}, {Name: "fee", Text: fee, Type: Number, IsMerged: isMerged}}
	}
	all := [][]Field{row("S", "20", false), row("M", "20", true), row("S", "20", false), row("L", "9", false)}
	const sum, warning = "SELECT SUM(fee) FROM t", "counts a merged number"

	for _, c := range []struct {
		records         [][]Field
		sql, want, note string
	}{
		{all, sum, "69", warning},
		{all, "SELECT SUM(x) FROM (SELECT fee AS x FROM t)", "69", warning},
		{all, `SELECT SUM("fee (once)") FROM t`, "49", ""},
		{all, "SELECT SUM((fee) * 2) FROM t GROUP BY size", "18;40;80", ""},
		{all, "SELECT MAX(fee), COUNT(fee) FROM t", "20|4", ""},
		{all[1:2], sum, "20", ""}, // the caller sees only one row of the merge
	} {
		t.Run(c.sql, func(t *testing.T) {
			check(t, run(t, c.sql, Source{Table: "t", Records: c.records}), c.want, c.note)
		})
	}
}

func TestPercentagesOnTwoScalesWarnUntilTheyAreDeclared_L8(t *testing.T) {
	const sum = "SELECT SUM(rate) FROM t"
	source := Source{Table: "t", Records: [][]Field{
		{{Name: "rate", Text: "0.25", Type: Number, Scale: kb.ScaleFraction}},
		{{Name: "rate", Text: "50%"}},
	}}
	check(t, run(t, sum, source), "50.25", "some records have 0.15")

	source.Layouts = []settings.TableLayout{{Types: map[string]string{"rate": settings.FractionType}}}
	check(t, run(t, sum, source), "0.75", "")
}
