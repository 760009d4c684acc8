package answering

import (
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestK8_CitationStartsWhereItsStatementIsSpoken(t *testing.T) {
	hit := &v1.Hit{Time: &v1.TimeRange{StartSeconds: 60, EndSeconds: 100}}
	for i, block := range []string{
		"Welcome to the weekly meeting.",
		"The warehouse in Leeds",
		"closes on the ninth of March.",
		"The meeting ends with the budget review.",
	} {
		hit.Time.Marks = append(hit.Time.Marks, &v1.TimeMark{Offset: int32(len(hit.Text)), Seconds: float64(60 + 10*i)})
		hit.Text += block + "\n\n"
	}

	for statement, want := range map[string][2]float64{
		"The Leeds warehouse closes on 9 March.": {70, 90},
		"The budget is reviewed last.":           {90, 100},
		"Das Lager schließt bald.":               {60, 100},
	} {
		got := citedTime(hit, statement)
		if [2]float64{got.GetStartSeconds(), got.GetEndSeconds()} != want {
			t.Errorf("%q: got %v, want %v", statement, got, want)
		}
	}
	if got := citedTime(&v1.Hit{Text: "Leeds"}, "Leeds"); got != nil {
		t.Errorf("a hit without a time has %v", got)
	}
}
