package core_test

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
)

func TestABoldRowAfterAGapStartsATableOnlyIfItNamesColumns_K9(t *testing.T) {
	limits := core.Limits{TextBytes: 1 << 20}
	for bold, want := range map[string]string{
		"*Cy Fox|Foreman|Bath":  "Name: Ed Kim; Role: Cook; Location: Derby",
		"*Guest|Team|Home city": "Guest: Ed Kim; Team: Cook; Home city: Derby",
	} {
		var table core.TableText
		lines := "*Name|Role|Location/Ann Ash|Clerk|Leeds/Bo Cole|Driver|York//" + bold + "/Di Lee|Nurse|Hull/Ed Kim|Cook|Derby/"
		for line := range strings.SplitSeq(lines, "/") {
			line, isBold := strings.CutPrefix(line, "*")
			row := core.TableRow{Cells: strings.Split(line, "|")}
			for i := range row.Cells {
				row.Emphasis = core.WithEmphasis(row.Emphasis, i, core.Emphasis{Bold: isBold})
			}
			if err := table.Add(limits, row); err != nil {
				t.Fatal(err)
			}
		}

		if !strings.HasSuffix(table.String(), want) {
			t.Errorf("after %q:\n%s", bold, table.String())
		}
	}
}
