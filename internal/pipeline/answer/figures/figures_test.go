package figures

import (
	"strings"
	"testing"
	"time"
)

const table = "In thousands of dollars, years ended June 30\n | 2025 | 2024\nLicences | 48,210 | 41,000\nServices | 9,790 | 11,500\nResult | 300 | (150)"

func TestFiguresAreCheckedAgainstTheirSource_L6(t *testing.T) {
	for _, c := range [][3]string{ // source, statement, unsupported
		{"Leave is 30 days.", "You get **30** days.", ""},
		{"Leave is 30 days.", "You get 35 days.", "35 days"},
		{"Leave is 30 days.", "You get 30 weeks.", "30 weeks"},
		{"Leave is 30 days.", "You get forty-five days.", "forty-five days"},
		{"Notice is two weeks.", "2. There are three rules, and notice is 14 days.", ""},
		{"Es kostet 1.234,50 €.", "It costs EUR 1,234.5.", ""},
		{"Es kostet 1 234,50 €.", "It costs $1,234.50.", "$1,234.50"},
		{"We have 4,870 users.", "There are about 4,900 users.", ""},
		{"We have 4,870 users.", "There are 4,900 users in 5 teams.", "4,900; 5"},
		{"Sales were $2.46bn.", "Sales were 2,460 million dollars, or $2.5 billion.", ""},
		{"Sales were $2.46bn.", "Sales were $2.46 million.", "$2.46 million"},
		{"The path is 1500 m long.", "It is 1.5 km long.", ""},
		{"売上は３万円。", "Sales were 30,000 yen.", ""},
		{"Open from 8:00 to 18:00.", "Open from 8 am to 6 p.m., for 10 hours.", ""},
		{"Open from 8:00 to 18:00.", "Open until 18:30.", "18:30"},
		{"Due on 14.03.2025.", "Due March 14th, 2025, so in March 2025. Today is 2031-05-06.", ""},
		{"Fällig am 14. März 2025.", "Due on 2025-03-14, not 14 April 2025.", "14 April 2025"},
		{"t is 5 times the root of x₁².", `$$ t = 5\sqrt{x_1^{2}} + 7 x $$`, "7"},
		{"Use version 1.2.3.", "Use 1.2.3, not 1.2.4.", "1.2.4"},
		{"Account 1234567890123456789.", "It is 1234567890123456788.", "1234567890123456788"},
		{"She said: we will never,\never sell the van.", "She said “We will … sell the van.” Run `a \"b\"`.", ""},
		{"We may sell the van.", `She said "we must sell".`, `"we must sell"`},
		{"A night costs €120.", "For 3 nights you pay €360.", ""},
		{"A night costs €120.", "You may stay 3 nights.", "3"},
		{table, "Licences were $48.2 million on June 30, 2025.", ""},
		{table, "Licences were $48.2 billion in 2023.", "$48.2 billion; 2023"},
		{table, "Licences grew by 7,210 thousand, or 17.6%.", ""},
		{table, "Licences grew by 18.6%.", "18.6%"},
		{table, "Licences were 7,210 thousand.", "7,210 thousand"},
		{table, "Licences and services together were $58 million.", ""},
		{table, "The result rose by 450.", ""},
	} {
		got := Unsupported(c[1], []*Source{NewSource(c[0])}, Context{
			Question: "What about 3 nights?",
			Today:    time.Date(2031, 5, 6, 0, 0, 0, 0, time.UTC),
		})
		if strings.Join(got, "; ") != c[2] {
			t.Errorf("%q from %q: marked %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

func FuzzUnsupported(f *testing.F) {
	f.Add(table, `Up 17.6% on 3 May 2025 at 6 pm, "so" about $0m.`)
	f.Fuzz(func(t *testing.T, source, statement string) {
		if got := Unsupported(
			statement,
			[]*Source{NewSource(source)},
			Context{Question: statement},
		); len(
			got,
		) > maxReported {
			t.Errorf("%d figures", len(got))
		}
	})
}
