package tablequery

import (
	"bytes"
	"encoding/csv"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

var corpus = flag.String("sheets", "", "`folder` of CSV files for the tests of real sheets")

// statedTotal is a cell in a row labelled "total" that equals the sum of at least three numbers above it.
type statedTotal struct {
	firstPart, row, column int
	value                  float64
	below                  []float64 // the numbers further down in its column, such as a grand total
}

var totalWord = regexp.MustCompile(`(?i)\b(sub-?)?totals?\b`)

func isNear(a, b float64) bool { return math.Abs(a-b) <= 1e-6*math.Abs(b) }

// findStatedTotal returns the total of a sheet that has the most parts. It shares no code with package sheet.
func findStatedTotal(rows [][]string) (best statedTotal, ok bool) {
	plain := strings.NewReplacer(",", "", "$", "", " ", "")
	numberAt := func(row, column int) float64 {
		if column >= len(rows[row]) {
			return 0
		}
		x, _ := strconv.ParseFloat(plain.Replace(rows[row][column]), 64)
		return x
	}

	labelled, mostParts := make([]bool, len(rows)), 2
	for row, cells := range rows {
		label := slices.IndexFunc(cells, totalWord.MatchString)
		labelled[row] = label >= 0

		for column := label + 1; label >= 0 && column < len(cells); column++ {
			total, sum, parts := numberAt(row, column), 0.0, 0
			for above := row - 1; above >= 0 && total != 0 && !isNear(sum, total); above-- {
				if x := numberAt(above, column); x != 0 && !labelled[above] {
					sum += x
					parts++
				}
				if isNear(sum, total) && parts > mostParts {
					best, mostParts, ok = statedTotal{above, row, column, total, nil}, parts, true
				}
			}
		}
	}

	for row := best.row + 1; row < len(rows); row++ {
		if x := numberAt(row, best.column); x != 0 {
			best.below = append(best.below, x)
		}
	}
	return best, ok
}

// sumAbove runs SUM over the column of a total, in the table that has the middle of its parts.
func sumAbove(t *testing.T, cells [][]string, total statedTotal) *Response {
	var rows []core.Row
	for i, row := range cells {
		if core.Filled(row) > 0 {
			rows = append(rows, core.Row{Number: i + 1, Separator: ",", Cells: row})
		}
	}

	name := "t"
	for i, found := range sheet.Find(rows, settings.TableLayout{}) {
		if i > 0 && found.FirstRow <= (total.firstPart+total.row)/2+1 {
			name = fmt.Sprint("t/", i+1)
		}
	}
	db := &database{started: time.Now()}
	db.addSheet("t", rows, settings.TableLayout{})
	columns := db.find(name).columns
	if total.column >= len(columns) {
		return &Response{Rows: [][]string{{""}}}
	}

	sql := fmt.Sprintf("SELECT SUM(%s) FROM %s", Quote(columns[total.column].name), Quote(name))
	db.statement = ParseStatement(sql)
	out, err := db.query(t.Context(), Request{SQL: sql, MaxRows: 1, Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// sumTally counts the outcomes of sums. Routine notes are those on titles and totals that were left out.
type sumTally struct{ right, rightWithWarning, rightWithOtherThanRoutineNotes, wrongWithWarning, silentlyWrong int }

func (s *sumTally) add(t *testing.T, name string, got *Response, total statedTotal) {
	sum, _ := strconv.ParseFloat(got.Rows[0][0], 64)
	notes := slices.DeleteFunc(got.Notes, regexp.MustCompile(`^(Left out as a total|Skipped as a title)`).MatchString)

	switch {
	case isNear(sum, total.value), slices.ContainsFunc(total.below, func(x float64) bool { return isNear(sum, x) }):
		s.right++
		s.rightWithWarning += min(1, len(got.Warnings))
		s.rightWithOtherThanRoutineNotes += min(1, len(notes))
		if len(notes) > 0 {
			t.Logf("right: %s: %q", name, notes)
		}
	case len(got.Warnings) > 0:
		s.wrongWithWarning++
		t.Logf("warned: %s: %v for %v: %q", name, sum, total.value, got.Warnings)
	default:
		s.silentlyWrong++
		t.Logf("silent: %s: %v for %v", name, sum, total.value)
	}
}

// The sheets are read a second time without the word "total", so that only arithmetic can find their totals.
func TestSumsOfRealSheets_L8(t *testing.T) {
	if *corpus == "" {
		t.Skip("it measures a data set, whose folder the flag -sheets names")
	}
	files, _ := filepath.Glob(filepath.Join(*corpus, "*.csv"))

	var asWritten, unlabelled sumTally
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		reader := csv.NewReader(bytes.NewReader(data))
		reader.FieldsPerRecord, reader.LazyQuotes = -1, true
		rows, _ := reader.ReadAll()

		total, ok := findStatedTotal(rows)
		if !ok {
			continue
		}
		asWritten.add(t, filepath.Base(file), sumAbove(t, rows, total), total)

		for _, row := range rows {
			for i, text := range row {
				row[i] = totalWord.ReplaceAllString(text, "Freedonia")
			}
		}
		unlabelled.add(t, "unlabelled "+filepath.Base(file), sumAbove(t, rows, total), total)
	}

	t.Logf("as written: %+v", asWritten)
	t.Logf("unlabelled: %+v", unlabelled)

	s := asWritten
	if 100*s.silentlyWrong > s.right+s.wrongWithWarning+s.silentlyWrong || 10*s.rightWithWarning > s.right {
		t.Error("more than 1% of the sums are silently wrong, or more than 10% of the right ones have a warning")
	}
}

// It lists the rows that tables lose and the warnings on their counts, which a reader must judge. Ledgers and clean
// tables should have neither.
func TestRowsOfRealTables_L8(t *testing.T) {
	if *corpus == "" {
		t.Skip("it measures a data set, whose folder the flag -sheets names")
	}
	files, _ := filepath.Glob(filepath.Join(*corpus, "*.csv"))

	var withTotals, warned int
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		got := run(t, "SELECT COUNT(*) FROM t", csvSource("t", string(data)))
		for _, note := range got.Notes {
			t.Logf("%s: %s", filepath.Base(file), note)
			if strings.HasPrefix(note, "Left out as a total") {
				withTotals++
			}
		}
		warned += min(1, len(got.Warnings))
	}

	t.Logf("%d tables, %d with totals left out, %d with a warning", len(files), withTotals, warned)
	if 50*warned > len(files) {
		t.Error("more than 2% of the counts have a warning")
	}
}
