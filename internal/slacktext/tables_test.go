package slacktext

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
)

func TestL12_TheCellsOfATableKeepTheirColumns(t *testing.T) {
	var blocks any
	if err := json.Unmarshal([]byte(`[{"type": "section", "text": {"type": "mrkdwn", "text": "Stock"}},
		{"type": "table", "rows": [
			[{"type": "raw_text", "text": "Rye"}, null, {"type": "raw_number", "value": 12, "text": "12 kg"}],
			[null, null, null],
			[{"type": "raw_text", "text": "<Oats>"}, {"type": "raw_text", "text": ""},
				{"type": "raw_number", "value": 3}]
		]}]`), &blocks); err != nil {
		t.Fatal(err)
	}

	if got := AppendLines(nil, blocks); !slices.Equal(got, []string{"Stock", "Rye |  | 12 kg", "&lt;Oats&gt; |  | 3"}) {
		t.Errorf("the lines are %q", got)
	}

	rest, tables := CutTables(blocks)
	got := fmt.Sprintf("%q %q", AppendLines(nil, rest), tables)
	if got != `["Stock"] [[["Rye" "" "12 kg"] ["" "" ""] ["&lt;Oats&gt;" "" "3"]]]` {
		t.Errorf("without and with the table: %s", got)
	}
}
