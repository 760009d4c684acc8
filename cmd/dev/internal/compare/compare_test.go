package compare

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// wantLines checks that a section has one line for each text, which contains it.
func wantLines(t *testing.T, r *Report, s section, want ...string) {
	t.Helper()
	if !slices.EqualFunc(r.lines[s], want, strings.Contains) {
		t.Errorf("%s: got %q, want %q", sectionTitles[s], r.lines[s], want)
	}
}

func TestLostWordsAreListedButNoChangeOfLayout_I4(t *testing.T) {
	var r Report
	r.compareWords("layout", "Grade Days\nClerk 26.", "| clerk | 26 |\n| Grade | Days | New |")
	r.compareWords("values", "Net 1,200.50 Total 1,200.50 合计", "Net 1,200.50 Total 合")
	wantLines(t, &r, lostWords, `values: 2 of 6: "1,200.50", "计"`)
}

func TestLostRowsAndSumsAreListedButNoRenaming_I4(t *testing.T) {
	ledger := func(column, sum string, count int64, rows ...string) []table {
		columns := []*granaryv1.TableColumn{{Name: "Kind"}, {Name: column, Sum: sum}}
		return []table{{&granaryv1.Table{RowCount: count, Columns: columns}, rows}}
	}
	older := ledger("Amount", "0.6", 2, "Invoice | 0.3", "Payment | 0.3")

	var r Report
	r.compareTables("renamed", older, ledger("EUR", "0.6000000000000001", 2, "Payment | 0.3", "Invoice | 0.3"))
	r.compareTables("dropped", older, ledger("Amount", "0.3", 1, "Invoice | 0.3"))
	r.compareTables("long", ledger("", "", 9000), ledger("", "", 8999))
	wantLines(t, &r, lostRows, `1 of 2: "Payment | 0.3"`, "long: 1 of 9000")
	wantLines(t, &r, lostSums, `dropped: "Amount" had the sum 0.6, and now has 0.3`)
}

func TestLostHitsAreListedButNoChangeOfOrder_I4(t *testing.T) {
	var many []string
	for n := range pageHits {
		many = append(many, fmt.Sprint(n))
	}

	var r Report
	r.compareHits("order", []string{"a", "b"}, []string{"c", "b", "a"})
	r.compareHits("next page", append(slices.Clone(many[1:]), "last"), many)
	r.compareHits("lost", []string{"a", "b"}, []string{"b"})
	r.compareHits("demoted", []string{"first"}, many)
	wantLines(t, &r, lostHits, `lost: 1 of 2: "a"`, `demoted: 1 of 1: "first"`)
}

func TestServersAlternateAndAFailureIsNeverSilent_I4(t *testing.T) {
	c := &comparison{servers: [2]*devserver.Client{{PID: -1}, {PID: -2}}, report: &Report{}}
	var order []int
	for _, failing := range []int{0, 0, -1, -2} {
		older, newer, ok := onBoth(c, pathSearch, "step", func(server *devserver.Client) (int, error) {
			order = append(order, server.PID)
			if server.PID == failing {
				return server.PID, errors.New("refused")
			}
			return server.PID, nil
		})
		if older != -1 || newer != -2 || ok != (failing == 0) {
			t.Errorf("with %d failing: %d, %d, %v", failing, older, newer, ok)
		}
	}

	if !slices.Equal(order[:4], []int{-1, -2, -2, -1}) {
		t.Errorf("the servers ran in the order %v", order)
	}
	wantLines(t, c.report, notCompared, "refused")
	wantLines(t, c.report, newFailures, "refused")
}
