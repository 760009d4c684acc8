package filter_test

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

func TestAPercentageMatchesOnEachScale_L7(t *testing.T) {
	fraction, number := kb.ValueNumber.WithScale(kb.ScaleFraction), kb.ValueNumber.WithScale(kb.ScaleNumber)

	for _, c := range []struct {
		value                string
		typ                  kb.ValueType
		filter               string
		request, restriction bool
	}{
		{"0.07", fraction, `metadata.x = 7%`, true, true},
		{"0.07", fraction.AsMerged(), `metadata.x IS "7%"`, true, true},
		{"0.07", fraction, `metadata.x RANGE [7%, 7.5%]`, true, true},
		{"0.07", fraction, `metadata.x < 0.1`, true, true},
		{"-0.07", fraction, `metadata.x IN [1%, -7%]`, true, true},
		{"1.2", fraction, `metadata.x <= "20%"`, false, false},
		{"1.2", fraction, `NOT metadata.x > 20%`, false, false},
		{"0.5", number, `metadata.x < 2%`, true, true},
		{"5%", kb.ValueText, `metadata.x < 15%`, true, true},

		// The scale is unknown.
		{"0.4", kb.ValueNumber, `metadata.x > 20%`, true, false},
		{"0.4", kb.ValueNumber, `metadata.x < 20%`, false, false},
		{"1.2", kb.ValueNumber, `NOT metadata.x > 20%`, true, false},
		{"40", kb.ValueNumber, `metadata.x > 20%`, true, true},

		// Released filters keep their meaning.
		{"0.5", kb.ValueNumber, `metadata.x < "2%"`, true, false},
		{"5%", kb.ValueText, `metadata.x < "15%"`, true, false},
	} {
		request, err := filter.Parse(c.filter)
		if err != nil {
			t.Fatal(c.filter, err)
		}
		restriction, _ := filter.ParseRestriction(c.filter)

		doc := &filter.Document{Metadata: []filter.Entry{{Key: "x", Value: c.value, Type: c.typ}}}
		if request.Root().Match(doc, 0) != c.request || restriction.Root().Match(doc, 0) != c.restriction {
			t.Errorf("want %+v", c)
		}
	}
}

func TestOnlyABareNumberDependsOnTheScale_N5(t *testing.T) {
	for text, want := range map[string]bool{
		`NOT metadata.x >= "0.2"`:             true,
		`metadata.x RANGE [0, 20]`:            true,
		`metadata.x IN [5%, 10]`:              true,
		`metadata.x > 0`:                      false,
		`metadata.x < 20% AND metadata.y < 5`: false,
		``:                                    false,
	} {
		if filter.DependsOnScale(text, "x") != want {
			t.Errorf("%s: want %v", text, want)
		}
	}
}
