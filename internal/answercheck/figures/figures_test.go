package figures

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const table = "In thousands of dollars, years ended June 30\n | 2025 | 2024\nLicences | 48,210 | 41,000\nServices | 9,790 | 11,500\nResult | 300 | (150)"

const (
	rates = "Sales | 910 | 880\nCosts | 624 | 609\nRent | 45 | 41\nTax | 52 | 47\nProfit in % of sales | 31.4 % | 30.8 %"
	votes = "Name | For | Against | Abstained\nKim | 50,531 | 12,407 | 911\nLee | 60,112 | 2,804 | 933"
)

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
		{table, "Software fell by 1,710 to 9,790.", ""},
		{rates, "The margin rose by 60 basis points to 31.4%.", ""},
		{rates, "The margin rose by 70 basis points to 31.4%.", "70 basis points"},
		{"Sales were $84.6 million. We have 12 shops.", "That is $7.05 million a shop: $84.6 million over 12.", ""},
		{"Sales were $84.6 million. We have 12 shops.", "That is $7.05 billion a shop: $84.6 million over 12.", "$7.05 billion"},
		{"Sales were $84.6 million. We have 12 shops.", "That is $7.15 million a shop: $84.6 million over 12.", "$7.15 million"},
		{votes, "Kim had 12,407 against, or 19.7% of the 62,938 votes.", ""},
		{votes, "Kim had 12,407 against, or 18.7% of the 62,948 votes.", "18.7%; 62,948"},
		{votes, "Kim was opposed by 19.7% of the voters.", ""},
		{"mean | 20417.6666666666667", "It is 20,418, not 20,417.", "20,417"},
		{"It costs nine euros forty.", "It costs €9.40, not €9.50.", "€9.50"},
		{"It costs two dollars and five cents.", "It costs $2.05.", ""},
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

func TestLongerCalculationsCountIfTheyAreWrittenOutAndRight_L6(t *testing.T) {
	source := NewSource("The tank holds 9,000 liters, and has 1,800. The pump adds 450 a minute. Water costs €0.30.")

	for _, c := range [][3]string{ // workings, statement, unsupported
		{"", "It takes 16 minutes.", "16 minutes"},
		{"", "It takes (9,000 − 1,800) ÷ 450 = 16 minutes.", ""},
		{"", "It costs (9,000 - 1,800) * €0.30 = **€2,160**.", ""},
		{"", "It is (1 - 1,800 / 9,000) × 100 ≈ 80% empty.", ""},
		{"", "It takes (9,000 - 1,800) / 450 = 17 minutes.", "17 minutes"},
		{"The pump adds 450: (9000-1800)/450 = 16 minutes", "It takes 16 minutes.", ""},
		{"9000 - 1800 = 7200 liters, and 7200 / 450 = 16", "It takes 16 minutes.", ""},
		{"(9000-1800)/450 = 16 minutes", "It takes 16 hours.", "16 hours"},
		{"(9000-1800)/450 = 17 minutes", "It takes 17 minutes.", "17 minutes"},
		{"(9000-1800)/400 = 18 minutes", "It takes 18 minutes.", "18 minutes"},
		{"1800 / 9000 × 100 = 20%", "It is 20% full, for 100 days.", "100 days"},
		{"450 * 60 = 27,000 liters", "It adds 27,000 liters an hour.", ""},
		{"", "That is 27,000 an hour (450 × 60).", ""},
		{"450 + 60 = 510 liters", "It adds 510 liters.", "510 liters"},
		{"", "It adds 60/minute.", "60"},
		{"9000-1800/450 = 16 minutes", "It takes 16 minutes.", "16 minutes"},
		{"It takes 16 minutes, time = 16, 9000 / (450 - 450) = 16, ((= 16", "It takes 16 minutes.", "16 minutes"},
	} {
		got := Unsupported(c[1], []*Source{source}, Context{Workings: c[0]})
		if strings.Join(got, "; ") != c[2] {
			t.Errorf("%q after %q: marked %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

func TestAStatementMayBuildOnTheSupportedFiguresOfEarlierOnes_L6(t *testing.T) {
	cited := []*Source{
		NewSource("Sales were $84.7 million, after $61.3 million."),
		NewSource("We have 12 shops, after 11."),
	}
	other := []*Source{NewSource("We sell shoes.")}

	for _, c := range []struct {
		statement string
		sources   []*Source
		want      string
	}{
		{"That is $1.49 million more.", cited, ""}, // from 7.058 and 5.573
		{"That is 26.7% more.", cited, ""},
		{"That is 26.8% more.", cited, ""}, // from the rounded figures
		{"So a shop made $7.06 million.", cited, ""},
		{"That is $1.59 million more.", cited, "$1.59 million"},
		{"That is $1.49 million more.", other, "$1.49 million"},
		{"So a shop made $7.06 million.", cited[:1], "$7.06 million"},
		{"The best made $2.85 million more.", cited, "$2.85 million"}, // from an unsupported figure
	} {
		context := Context{Earlier: &Ledger{}}
		Unsupported("A shop made $7.06 million ($84.7 million, 12 shops), and one $9.91 million.", cited, context)
		Unsupported("Before, it made $5.57 million ($61.3 million, 11 shops).", cited, context)

		if got := Unsupported(c.statement, c.sources, context); strings.Join(got, "; ") != c.want {
			t.Errorf("%q: marked %q, want %q", c.statement, got, c.want)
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
	f.Add(votes, "(50,531 - 911) / 2 * 3% = 744.3, two euros and")
	f.Fuzz(func(t *testing.T, source, statement string) {
		got := Unsupported(statement, []*Source{NewSource(source)}, Context{Question: statement})
		if len(got) > maxReported {
			t.Errorf("%d figures", len(got))
		}
	})
}
