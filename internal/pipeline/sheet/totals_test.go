package sheet

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// orders returns a table without totals, with the small, round and proportional numbers that add up by chance.
func orders(r *rand.Rand, n int) []core.Row {
	names := []string{"Soap", "Brush", "Comb", "Towel", "Razor", "Sponge", "Total Care paste", "All-round cream"}
	prices := []float64{4.99, 9.99, 14.99, 19.99, 5, 10, 15, 25}

	rows := []core.Row{{Number: 1, Cells: []string{"product", "quantity", "price", "cost", "tax", "stock"}}}
	for i := range n {
		product, quantity := r.IntN(len(names)), 1+r.IntN(6)
		cost := float64(quantity) * prices[product]
		line := fmt.Sprintf("%s;%d;%.2f;%.2f;%.2f;%d",
			names[product], quantity, prices[product], cost, 0.19*cost, r.IntN(500))
		rows = append(rows, core.Row{Number: i + 2, Cells: strings.Split(line, ";")})
	}
	return rows
}

func TestRowsThatAddUpByChanceAreRarelyTotals_L8(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for size, tables := range []int{5: 300, 30: 200, 1000: 20} {
		misread := 0
		for range tables {
			if totals := Find(orders(r, size), settings.TableLayout{})[0].Totals; len(totals) > 0 {
				misread++
				t.Log(size, totals[0])
			}
		}
		if 100*misread > tables {
			t.Errorf("%d of %d tables of %d rows have lost a row", misread, tables, size)
		}
	}
}

func BenchmarkFind(b *testing.B) {
	rows := orders(rand.New(rand.NewPCG(1, 2)), 50_000)
	for b.Loop() {
		Find(rows, settings.TableLayout{})
	}
}

func FuzzFind(f *testing.F) {
	f.Add("In\nk,n\na,1\n,2\nTotal,3\n\nOut\nk,n\nc,1e+308\nd,1e+308\ne,-1e+308\nAll,1e+308")
	f.Add("k,a,b\nx,y,z\nn,1,2")
	f.Add("k,n")
	f.Fuzz(func(_ *testing.T, text string) {
		var rows []core.Row
		for i, line := range strings.Split(text, "\n") {
			if cells := strings.Split(line, ","); core.Filled(cells) > 0 {
				rows = append(rows, core.Row{Number: i + 1, Cells: cells})
			}
		}

		for _, table := range Find(rows, settings.TableLayout{}) {
			table.HasHeaderInFirstColumn()
			table.Transposed()
		}
	})
}
