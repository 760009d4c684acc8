package oracle

import "testing"

func TestARowIsWholeOnlyWithItsDatePayeeAndAmount_K9(t *testing.T) {
	rows := RowsOf([][]TextBox{{
		{"02/05", 0, 0, 30, 10}, {"Mill", 80, 0, 120, 10}, {"12.50", 200, 0, 230, 10},
		{"03/05", 0, 12, 30, 22}, {"Farm", 80, 12, 120, 22}, {"7.00", 200, 12, 230, 22},
	}})

	for text, want := range map[string]int{
		"02/05 Mill 12.50 03/05 Farm 7.00":                0,
		"02/05 | Mill, Oslo | 12.50\n03/05 | Farm | 7.00": 0,
		"02/05 03/05\nMill | 12.50\nFarm | 7.00":          2,
		"02/05 03/05 Mill Farm 12.50 7.00":                2,
		"02/05 03/05 | Mill Farm | 12.50 7.00":            1,
	} {
		if broken := BrokenRows(rows, text); len(broken) != want {
			t.Errorf("%q: broken are %q", text, broken)
		}
	}
}

func TestAPairIsFalseInAFormButNotInAList_K9(t *testing.T) {
	const text = "Mill: Stone; Upper: granite"
	form := Table{{{Text: "Mill", Bold: true}, {Text: "Upper"}}, {{Text: "Stone", Bold: true}, {Text: "granite"}}}
	list := Table{{{Text: "Mill", Bold: true}, {Text: "Upper", Bold: true}}, form[1]}

	if pairs := FalsePairs([]Table{form}, text); len(pairs) != 2 {
		t.Errorf("in the form: %q", pairs)
	}
	if pairs := FalsePairs([]Table{form}, "Mill: Upper\nStone: granite"); len(pairs) != 0 {
		t.Errorf("in the form that is read by rows: %q", pairs)
	}
	if pairs := FalsePairs([]Table{list}, text); len(pairs) != 0 {
		t.Errorf("in the list: %q", pairs)
	}
}
