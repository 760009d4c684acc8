package compare

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxRows are read of each table, because every page of a result reads the whole file again. Its count and its sums
// cover the others.
const maxRows = 5000

// table is what SQL sees of a sheet or an import.
type table struct {
	*granaryv1.Table
	rows []string
}

func (c *comparison) compareTablesOf(ctx context.Context, subject, kb, filter string) {
	older, newer, ok := onBoth(c, pathTables, subject, func(server *devserver.Client) ([]table, error) {
		return readTables(ctx, server, &granaryv1.ListTablesRequest{KnowledgeBase: kb, Filter: filter})
	})
	if ok {
		c.report.compareTables(subject, older, newer)
	}
}

func readTables(ctx context.Context, server *devserver.Client, of *granaryv1.ListTablesRequest) ([]table, error) {
	list, err := server.Search.ListTables(ctx, of)
	if err != nil {
		return nil, err
	}

	// A list describes only the first sheets of a workbook.
	described := list.GetTables()
	for _, of.Table = range list.GetOtherTables() {
		more, err := server.Search.ListTables(ctx, of)
		if err != nil {
			return nil, err
		}
		described = append(described, more.GetTables()...)
	}

	// These are other views of the same rows.
	described = slices.DeleteFunc(described, func(t *granaryv1.Table) bool {
		return t.GetName() == "documents" || strings.HasSuffix(t.GetName(), "/transposed")
	})

	tables := make([]table, len(described))
	for i := range described {
		tables[i].Table = described[i]
		if err := tables[i].readRows(ctx, server, of); err != nil {
			return nil, err
		}
	}
	return tables, nil
}

func (t *table) readRows(ctx context.Context, server *devserver.Client, of *granaryv1.ListTablesRequest) error {
	name := strings.ReplaceAll(t.GetName(), `"`, `""`)
	for wanted := int(min(t.GetRowCount(), maxRows)); len(t.rows) < wanted; {
		res, err := server.Search.QueryTables(ctx, &granaryv1.QueryTablesRequest{
			KnowledgeBase: of.GetKnowledgeBase(),
			Filter:        of.GetFilter(),
			Sql:           fmt.Sprintf(`SELECT * FROM "%s" LIMIT %d OFFSET %d`, name, wanted-len(t.rows), len(t.rows)),
			MaxRows:       1000,
		})
		if err != nil || len(res.GetRows()) == 0 {
			return err
		}

		for _, row := range res.GetRows() {
			cells := slices.DeleteFunc(row.GetCells(), func(cell string) bool { return cell == "" })
			t.rows = append(t.rows, strings.Join(cells, " | "))
		}
	}
	return nil
}

// compareTables compares all tables of a file together, because a release may split, join or rename them.
func (r *Report) compareTables(subject string, older, newer []table) {
	oldRows, oldCount := allRows(older)
	newRows, newCount := allRows(newer)
	lost := onlyIn(oldRows, newRows)
	switch {
	case newCount >= oldCount && len(lost) > 0:
		r.addLost(lostRows, subject+" has no fewer rows, but other values in", lost, oldCount)
	case newCount < oldCount && len(lost) == 0:
		r.addLost(lostRows, subject, slices.Repeat([]string{"a row that was not read"}, oldCount-newCount), oldCount)
	default:
		r.addLost(lostRows, fmt.Sprintf("%s has %d rows left, and lacks", subject, newCount), lost, oldCount)
	}

	newSums := summedColumns(newer)
	for _, was := range summedColumns(older) {
		r.compared[lostSums]++
		if at := slices.IndexFunc(newSums, was.hasSumOf); at >= 0 {
			newSums = slices.Delete(newSums, at, at+1)
			continue
		}

		now := "none"
		if at := slices.IndexFunc(newSums, func(c columnSum) bool { return c.column == was.column }); at >= 0 {
			now = newSums[at].text
		}
		r.add(lostSums, subject, "%q had the sum %s, and now has %s", was.column, was.text, now)
	}
}

func allRows(tables []table) (rows []string, count int) {
	for _, t := range tables {
		rows = append(rows, t.rows...)
		count += int(t.GetRowCount())
	}
	return rows, count
}

type columnSum struct {
	column, text string
	value        float64
}

// hasSumOf allows for the rounding of another order of additions.
func (c columnSum) hasSumOf(other columnSum) bool {
	return math.Abs(c.value-other.value) <= 1e-11*max(1, math.Abs(c.value))
}

func summedColumns(tables []table) (sums []columnSum) {
	for _, t := range tables {
		for _, c := range t.GetColumns() {
			if value, err := strconv.ParseFloat(c.GetSum(), 64); err == nil {
				sums = append(sums, columnSum{c.GetName(), c.GetSum(), value})
			}
		}
	}
	return sums
}
