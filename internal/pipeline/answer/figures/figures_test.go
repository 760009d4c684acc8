package figures

import (
	"fmt"
	"slices"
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
		{"A night costs €120.", "You may stay 4 nights.", "4"},
		{"A night costs €120.", `It does not say whether you may stay "3 nights".`, ""},
		{"Set the port.", "Run `serve --port 8080`:\n```\nretries: 5\n```\nIt takes 7 s.", "7 s"},
		{"The fund pays 80%. Part-timers get 50% of that.", "They get 50% of 80%, which is 40%.", ""},
		{"The fund pays 80%. Part-timers get 50% of that.", "Part-timers get 40% of the cost from the fund.", ""},
		{"The fund pays 80%. Part-timers get 50% of that.", "They get 50% of 80%, which is 45%.", "45%"},
		{"Prices rose by 10%, then by 20%.", "After 10% and 20% they are up 32%.", ""},
		{"Leave is 30 days.", "Page 14 says 30 days (p. 15, S. 7, pages 3, 4 and 9–11, 第3页).", ""},
		{"Leave is 30 days.", "On page 3, 250 people sign 14 pages.", "250; 14"},
		{"The warranty lasts five years.", "It lasts one year.", "one year"},
		{"Notice is six months.", "It is two weeks in the first year.", "two weeks"},
		{"Die Frist beträgt sechs Monate.", "Sie beträgt ein Jahr, für eine Person.", "ein Jahr"},
		{"It lasts a year, and repairs take 5 days.", "It lasts one year, or 12 months.", ""},
		{"We may move.", "One day they may move, for three reasons.", ""},
		{"We have 50 desks.", "There are forty desks.", "forty"},
		{"The fee is due in May.", "There are 2 fees.", "2"},
		{"试用期为三个月。", "试用期为3个月，不是七个月。", "七个月"},
		{"试用期为三个月。", "同一天签约，试用期为一年。", "一年"},
		{"Sales fell by 3.5%.", "The market slides 3.5%, and the firm slides 4%.", "4%"},
		{"Due on 14.03.2025.", "2025年到期，这一点十分重要，千万不要忘记。", ""},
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

func TestNumbersAreReadInWords_L6(t *testing.T) {
	for text, want := range map[string]string{
		"two hundred and forty-five, twenty-first":   "245 21",
		"three thousand five hundred six":            "3506",
		"between one hundred and two hundred":        "100 200",
		"between thirty and five, ten five":          "30 5 10 5",
		"two and a half years, one cent":             "2.5 1",
		"vierzehn, einundzwanzig, zweihundertdrei":   "14 21 203",
		"dreitausendvierhundertfünfundsechzig":       "3465",
		"ein Jahrhundert, eine Woche":                "1",
		"trente et un, soixante-dix-sept":            "31 77",
		"quatre-vingt-douze, deux cents, un an":      "92 200 1",
		"veintidós, treinta y cinco, once días":      "22 35 11",
		"dos mil quinientas, entre veinte y treinta": "2500 20 30",
		"ventotto, duemilatrecento, due anni":        "28 2300 2",
		"cento e vinte e três":                       "123",
		"tweeëntwintig, driehonderd":                 "22 300",
		"十五，三百零二，两万五千，一亿二千万，二〇二四":                    "15 302 25000 1.2e+08 2024",
		"due to a similar century, 统一，三四天":           "",
	} {
		var got []string
		for _, f := range parse(text) {
			got = append(got, fmt.Sprint(f.amounts[0].value))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: read %s, want %s", text, got, want)
		}
	}

	for _, text := range []string{"dix pour cent", "diez por ciento", "dieci per cento", "百分之十"} {
		if got := parse(text); len(got) != 1 || got[0].amounts[0] != (amount{value: 10, step: 1, unit: units["%"]}) {
			t.Errorf("%s: read %+v", text, got)
		}
	}
}

func TestDatesAreReadFromFileNames_L6(t *testing.T) {
	for name, statement := range map[string]string{
		"minutes_20240310.md":     "March 10, 2024",
		"scan20240310093000.pdf":  "10 March 2024",
		"minutes_2024_03_10.md":   "March 10",
		"10_03_2024_minutes.docx": "2024-03-10",
		"report-2024-03.pdf":      "March 2024",
		"report_march2024.pdf":    "March 2024",
	} {
		s := NewSource("We met.")
		s.AddName(name)
		got := Unsupported("They met on "+statement+", not in April 2024.", []*Source{s}, Context{})
		if !slices.Equal(got, []string{"April 2024"}) {
			t.Errorf("%s: marked %q", name, got)
		}
	}
}

func FuzzUnsupported(f *testing.F) {
	f.Add(table, `Up 17.6% on 3 May 2025 at 6 pm, "so" about $0m.`)
	f.Fuzz(func(t *testing.T, source, statement string) {
		got := Unsupported(statement, []*Source{NewSource(source)}, Context{Question: statement})
		if len(got) > maxReported {
			t.Errorf("%d figures", len(got))
		}
	})
}
