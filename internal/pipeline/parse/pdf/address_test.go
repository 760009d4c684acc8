package pdf

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// pdfColumns draws texts side by side, row by row. "/" separates the lines of a column.
func pdfColumns(columns ...string) pdfSample {
	page := ""
	for row := range maxAddressLines {
		for k, c := range columns {
			if lines := strings.Split(c, "/"); row < len(lines) && lines[row] != "" {
				page += pdfAt("F1", 10+390/len(columns)*k, 300-12*row, lines[row])
			}
		}
	}
	return pdfSample{pages: []string{page}}
}

func TestPDFAddressesOfManyCountriesAreReadDownwards_K4(t *testing.T) {
	for name, columns := range map[string][]string{
		"code after the town": {
			"Upper Mill/14 Weir Road/Pune 411001", "Town Bakery/Back door/2 Oven Lane/Nelson 7010",
		},
		"three, with a box": {
			"Seller/Upper Mill/14 Weir Road/Dover 30417", "Buyer/Town Bakery/PO Box 7/Salem 61200",
			"Carrier/Fast Carts/Yard B/9 Long Acre/Leeds 52011",
		},
		"code on its own line": {
			"Upper Mill/14 Weir Road/Singapore/049315", "Town Bakery/2 Oven Lane/Singapore/238801",
		},
		"no postal code": {
			"Bill to:/Upper Mill/14 Weir Road/Kowloon/Hong Kong", "Ship to:/Town Bakery/2 Oven Lane/Galway",
		},
		"country last": {
			"Le Moulin/4 rue du Pont/Lyon 69002/France", "Il Forno/Via Roma 8/Parma 43121/Italia",
		},
		"beside the details": {
			"Upper Mill/Sales/14 Weir Road/Pune 411001", "Invoice: 17/Date: 4 May/Terms: net/Order: 9",
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := "p@1 " + strings.ReplaceAll(strings.Join(columns, "\np@1 "), "/", "⏎")
			wantPDF(t, pdfColumns(columns...), want)
		})
	}
}

func TestPDFAddressesKeepTheCaptionsOnTheirLeft_K4(t *testing.T) {
	sample := pdfColumns("Bill to:", "Upper Mill/1 Weir Road/Pune 411001", "Ship to:", "Bakery/2 Oven Lane/Agra 282001")
	wantPDF(t, sample, `
p@1 Bill to: Upper Mill⏎1 Weir Road⏎Pune 411001
p@1 Ship to: Bakery⏎2 Oven Lane⏎Agra 282001`)
}

func TestPDFTablesThatResembleAddressesStayTables_K4(t *testing.T) {
	for name, columns := range map[string][]string{
		"labels on the left": {
			"Name/Contact/Street/Town", "Upper Mill/Sales/14 Weir Road/Pune 411001",
			"Bakery/Desk/2 Oven Lane/Agra 282001",
		},
		"an address in each row": {
			"Address/14 Weir Road/2 Oven Lane/9 Long Acre", "Town/Pune 411001/Agra 282001/Goa 403001",
		},
		"two addresses in a column": {
			"Shop/Upper Mill/Pune 411001/Bakery/2 Oven Lane/Agra 282001", "Owner/Ann/Sales/Bob/Desk/Yard",
		},
		"routes":        {"From/14 Weir Road/2 Oven Lane", "To/9 Long Acre/5 Mill Walk", "Driver/Ann/Bob"},
		"order numbers": {"Item/Rye flour/Order 40211", "State/Sent/Batch 55102", "Clerk/Ann/Bob"},
		"years":         {"Small mill/2 Stones/Built 1950", "Large mill/6 Stones/Built 2004", "Hand mill/1 Stone/Built 1921"},
	} {
		t.Run(name, func(t *testing.T) {
			got := parsetest.Outline(parsetest.MustParse(t, "a.pdf", "", pdfColumns(columns...).bytes()))
			if !strings.HasPrefix(got, "table@1 ") {
				t.Errorf("not a table:\n%s", got)
			}
		})
	}
}
