package figures

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// report is an entry of TAT-QA: a table of an annual report, the paragraphs around it, and questions about them.
type report struct {
	Table      struct{ Table [][]string }
	Paragraphs []struct{ Text string }
	Questions  []struct {
		Question, Derivation, Scale string
		Answer                      any
		Type                        string `json:"answer_type"`
		From                        string `json:"answer_from"`
	}
}

// sample is a correct statement. The test derives a wrong one by changing a digit in claim.
type sample struct{ kind, frame, claim, source string }

var (
	anyNumber   = regexp.MustCompile(`\d+(?:[,.]\d+)*`)
	numericCell = regexp.MustCompile(`^[$( -]*\d[\d,.]*[ %)]*$`)
	longDate    = regexp.MustCompile(`([A-Z][a-z]{2})(?:uary|ruary|ch|il|e|y|ust|tember|ober|ember) (\d\d?), (\d{4})`)
	millions    = regexp.MustCompile(`\$([1-9]\d{0,2})\.(\d) million`)
)

// samples returns up to two statements of each kind.
func (r report) samples(random *rand.Rand) (out []sample) {
	var table, text string
	for _, cells := range r.Table.Table {
		table += strings.Join(cells, " | ") + "\n"
	}
	for _, p := range r.Paragraphs {
		text += p.Text + "\n"
		for sentence := range strings.SplitSeq(p.Text, ". ") {
			if len(sentence) > 40 && anyNumber.MatchString(sentence) {
				sentence = millions.ReplaceAllString(longDate.ReplaceAllString(sentence, "$2 $1 $3"),
					"$1,${2}00,000 dollars")
				out = append(out, sample{"sentence", "", strings.ReplaceAll(sentence, "%", " percent"), p.Text})
			}
		}
	}
	for _, cells := range r.Table.Table {
		for _, cell := range cells[1:] {
			if cells[0] == "" || !numericCell.MatchString(cell) {
				continue
			}
			out = append(out, sample{"cell", cells[0] + " was ", strings.ReplaceAll(cell, ",", ""), table})
			if n, _ := strconv.ParseFloat(
				strings.ReplaceAll(anyNumber.FindString(cell), ",", ""),
				64,
			); n > 2100 &&
				strings.Contains(table+text, "in thousands") {
				out = append(out, sample{"rounded cell", cells[0] + " was ", fmt.Sprintf("%.1f million",
					n/1000), table})
			}
		}
	}
	for _, q := range r.Questions {
		if n, ok := q.Answer.(float64); ok && q.Type == "arithmetic" {
			source := map[string]string{"table": table, "text": text, "table-text": table + text}[q.From]
			out = append(
				out,
				sample{
					"calculation",
					q.Question + " It is ",
					strconv.FormatFloat(n, 'f', -1, 64) + " " + q.Scale,
					source,
				},
			)
		}
	}
	random.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	taken := make(map[string]int)
	return slices.DeleteFunc(out, func(s sample) bool { taken[s.kind]++; return taken[s.kind] > 2 })
}

// alter replaces one digit of one number.
func alter(random *rand.Rand, text string) string {
	numbers := anyNumber.FindAllStringIndex(text, -1)
	for n := numbers[random.IntN(len(numbers))]; ; {
		at, digit := n[0]+random.IntN(n[1]-n[0]), digits[random.IntN(10)]
		if text[at] >= '0' && text[at] != digit && (at > n[0] || digit != '0') {
			return text[:at] + string(digit) + text[at+1:]
		}
	}
}

// GRANARY_TEST_TATQA names a file of https://github.com/NExTplusplus/TAT-QA. The rules were developed on its dev split.
func TestAlteredFiguresOfAnnualReportsAreMarked_L6(t *testing.T) {
	file := os.Getenv("GRANARY_TEST_TATQA")
	if file == "" {
		t.Skip("GRANARY_TEST_TATQA is not set")
	}
	var reports []report
	if data, err := os.ReadFile(file); err != nil || json.Unmarshal(data, &reports) != nil {
		t.Fatal("cannot read", file, err)
	}
	random := rand.New(rand.NewPCG(1, 1))
	total := map[string]float64{}
	right := map[string]float64{}
	altered := map[string]float64{}
	for _, r := range reports {
		for _, s := range r.samples(random) {
			sources := []*Source{NewSource(s.source)}
			wrong := s.frame + alter(random, s.claim)
			onRight := Unsupported(s.frame+s.claim, sources, Context{})
			onAltered := Unsupported(wrong, sources, Context{})
			for _, kind := range []string{s.kind, "all"} {
				total[kind]++
				right[kind] += float64(min(len(onRight), 1))
				altered[kind] += float64(min(len(onAltered), 1))
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(total)) {
		t.Logf("%-12s %4.0f pairs: marked %.1f %% of the altered and %.1f %% of the right",
			kind, total[kind], 100*altered[kind]/total[kind], 100*right[kind]/total[kind])
	}
	if altered["all"] < 0.9*total["all"] || right["all"] > 0.05*total["all"] {
		t.Error("want at least 90 % of the altered, and at most 5 % of the right")
	}
}
