package compare

import "testing"

func TestWordsThatLeaveTheirLineOrOrderAreALoss_I4(t *testing.T) {
	const older = "May Rent 900\nMay Power 75\nJune Rent 900\n"

	for name, c := range map[string]struct {
		newer            string
		split, reordered []string
	}{
		"the same":       {newer: older},
		"as a table":     {newer: "| May | Rent | 900 |\n|---|\n| May | Power | 75 |\n\n| June | Rent | 900 |"},
		"joined":         {newer: "May Rent 900 May Power 75 June Rent 900"},
		"further words":  {newer: "Rent and more\nMay Rent EUR 900\nMay Power EUR 75\nJune Rent EUR 900"},
		"by column":      {newer: "May May June\nRent Power Rent\n900 75 900", split: []string{"3 of 3"}},
		"columns joined": {newer: "May May June Rent Power Rent 900 75 900", reordered: []string{"3 of 3"}},
		"wrapped":        {newer: "May Rent 900\nMay Power\n75\nJune Rent 900", split: []string{`1 of 3: "May Power 75"`}},
		"other amounts":  {newer: "May Rent 75\nMay Power 900\nJune Rent 900", split: []string{"2 of 3"}},
		"backwards":      {newer: "May Rent 900\n75 Power May\nJune Rent 900", reordered: []string{"1 of 3"}},
		"moved line":     {newer: "June Rent 900\nMay Rent 900\nMay Power 75", reordered: []string{`1 of 3: "June`}},
	} {
		t.Run(name, func(t *testing.T) {
			var r Report
			r.compareLines(name, older, c.newer)

			wantLines(t, &r, splitLines, c.split...)
			wantLines(t, &r, reorderedLines, c.reordered...)
			if want := len(c.split) + len(c.reordered); r.Losses() != want {
				t.Errorf("%d losses, want %d", r.Losses(), want)
			}
		})
	}
}

func TestALostWordIsOneLossAndAFailureOfTheOldBinaryIsNone_I4(t *testing.T) {
	const older, newer = "Rent 900\nTotal due 900", "Rent 900\nTotal due"

	var r Report
	r.compareWords("bill", older, newer)
	r.compareLines("bill", older, newer)
	r.add(notCompared, "scan", "refused")
	if r.Losses() != 1 {
		t.Errorf("%d losses:\n%s", r.Losses(), &r)
	}
}
