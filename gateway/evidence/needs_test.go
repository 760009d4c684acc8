package evidence

import (
	"fmt"
	"testing"
)

func TestQuestionsForACount_L6(t *testing.T) {
	for question, want := range map[string]string{
		"how many documents are in the knowledge base?":   `"" [""]`,
		"how many support tickets mention the boiler?":    `"ticket" ["boiler"]`,
		"how many files about boilers are there?":         `"" ["boilers"]`,
		`list all files that contain "heat pump" or gas.`: `"" ["heat pump" "gas"]`,
		"wie viele dokumente erwähnen den aufzug?":        `"" ["aufzug"]`,
		"how many policies do we have?":                   `"polic" [""]`,
		"how many documents do i need for a visa?":        "",
		"how many days of leave do i get?":                "",
		"which cake contains nuts?":                       "",
		"what is this about boilers?":                     "",
		"what are files?":                                 "",
	} {
		got := ""
		if c, ok := parseCount(question); ok {
			got = fmt.Sprintf("%q %q", c.kind, c.words)
		}
		if got != want {
			t.Errorf("%q: %s, want %s", question, got, want)
		}
	}
}
