package office

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestOnlyACertainHeaderNamesValues_K9(t *testing.T) {
	// Slashes separate the rows of a [docxGrid].
	for name, c := range map[string]struct{ rows, want string }{
		"a form with bold labels": {
			"*Miller|Ida Berg|*Shift|Early/*Stone|Granite|*Sacks|40",
			"Miller | Ida Berg | Shift | Early/Stone | Granite | Sacks | 40",
		},
		"a form with colons": {
			"Name:|Ida Berg|Team:|Buying/Room:|12|Phone:|4711",
			"Name: | Ida Berg | Team: | Buying/Room: | 12 | Phone: | 4711",
		},
		"a form without formatting": {
			"Name|Ida Berg|Team|Buying/Position|Clerk|Room|Lake",
			"Name | Ida Berg | Team | Buying/Position | Clerk | Room | Lake",
		},
		"bold type alone": {
			"*Miller|*Shift|*Stone|*Grain/Ida|Early|Granite|Rye",
			"Miller | Shift | Stone | Grain/Ida | Early | Granite | Rye",
		},
		"terms with a bold first row": {
			"*Landlord|*Alder Estates/Tenant|Birch Bakery/Rent|1,900 euros/Notice|six months",
			"Landlord | Alder Estates/Tenant | Birch Bakery/Rent | 1,900 euros/Notice | six months",
		},
		"terms whose other values are amounts": {
			"*Landlord|*Alder Estates/Rent|1,900/Deposit|5,700/Fee|80",
			"Landlord | Alder Estates/Rent | 1,900/Deposit | 5,700/Fee | 80",
		},
		"fields side by side above numbers": {
			"*Project|*Windmill|*Sponsor|*Ida/Budget|400|Days|20/Spent|120|Left|8",
			"Project | Windmill | Sponsor | Ida/Budget | 400 | Days | 20/Spent | 120 | Left | 8",
		},
		"a template": {
			"*Costs|*[Sum of costs]|*[Cost details]/Benefits|[Sum of benefits]|[Benefit details]",
			"Costs | [Sum of costs] | [Cost details]/Benefits | [Sum of benefits] | [Benefit details]",
		},
		"a common name above numbers": {
			"Grain|Price/Rye|9/Oats|7",
			"Grain: Rye; Price: 9/Grain: Oats; Price: 7",
		},
		"a sparse matrix": {
			"Miller|Rye|Oats|Spelt|Emmer|Barley|Maize/Ida|x||||x|/Bo|||x|||",
			"Miller: Ida; Rye: x; Barley: x/Miller: Bo; Spelt: x/Oats | Emmer | Maize",
		},
		"fields above a list": {
			"*Site: North Mill|*Builder: Alder|*Inspector: Ida/*Item|*Status|*Note/Roof|Done|none/Lift|Open|Leaks",
			"Site: North Mill | Builder: Alder | Inspector: Ida/Item: Roof; Status: Done; Note: none/" +
				"Item: Lift; Status: Open; Note: Leaks",
		},
		"sums in a currency with letters": {
			"Article|Qty|Price|Total/Lamp|9|Rp3,500|Rp31,500/Desk|1|Rp9,000|Rp9,000/Mat|1|Rp100|Rp100/||Shipping|Rp2,500",
			"Article: Lamp; Qty: 9; Price: Rp3,500; Total: Rp31,500/Article: Desk; Qty: 1; Price: Rp9,000; Total: Rp9,000/" +
				"Article: Mat; Qty: 1; Price: Rp100; Total: Rp100/Shipping | Rp2,500",
		},
		"a list without formatting": {
			"Name|Team|Position|Room/Ida|Buying|Clerk|Lake",
			"Name: Ida; Team: Buying; Position: Clerk; Room: Lake",
		},
		"signatures below a list": {
			"*Grain|*Bin|*Count|*Farm/Rye|North|4|Hillside/Oats|South|6|Brook/Bran|Loft|1|Dam/Checked:|Ida|Approved:|Bo",
			"Grain: Rye; Bin: North; Count: 4; Farm: Hillside/Grain: Oats; Bin: South; Count: 6; Farm: Brook/" +
				"Grain: Bran; Bin: Loft; Count: 1; Farm: Dam/Checked: | Ida | Approved: | Bo",
		},
		"a field beside an address": {
			"*Meadow Mills|*Order|*Copy/Mill Lane|Sent:|Monday/Oslo|Due:|Friday",
			"Meadow Mills | Order | Copy/Mill Lane | Sent: | Monday/Oslo | Due: | Friday",
		},
		"a sum below a list": {
			"*Day|*Place|*Hours/Monday|Loft|4/|Yard|2/|Total|6",
			"Day: Monday; Place: Loft; Hours: 4/Place: Yard; Hours: 2/Total | 6",
		},
		"a second header": {
			"*Grain|*Bin/Rye|North wing/Oats|South wing/*Name|*Role/Ida|Miller",
			"Grain | Bin/Rye | North wing/Oats | South wing//Name: Ida; Role: Miller",
		},
		"a bold record without a header": {
			"Rye|North wing/*Oats|*Loft/Bran|South wing",
			"Rye | North wing/Oats | Loft/Bran | South wing",
		},
		"a list that continues an earlier one": {
			"*9|*Sweep the loft/10|Oil the gears",
			"9 | Sweep the loft/10 | Oil the gears",
		},
		"further names for some columns": {
			"*Bin|*Grain|*May|*June/All|All|9|8/*Code|*Name||/N|Rye|4|5",
			"Bin: All; Grain: All; May: 9; June: 8/Code | Name/Bin: N; Grain: Rye; May: 4; June: 5",
		},
		"a form whose first value is bold too": {
			"*Project title|*Windmill/*Sponsor:|Ida/*Millwright:|Bo",
			"Project title | Windmill/Sponsor: | Ida/Millwright: | Bo",
		},
		"a remark below serial numbers": {
			"*Lot|*Grain|*Place/1|Rye|North/2||/Keep them dry||",
			"Lot: 1; Grain: Rye; Place: North/Lot: 2/Keep them dry",
		},
		"a bold record": {
			"*Item|*Place/Rye|North wing/*Oats|*Loft/Bran|South wing",
			"Item: Rye; Place: North wing/Item: Oats; Place: Loft/Item: Bran; Place: South wing",
		},
	} {
		doc := parsetest.MustParse(t, "a.docx", "", docxWith(t, docxGrid(strings.Split(c.rows, "/")...)))
		if got := strings.ReplaceAll(doc.Text, "\n", "/"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestOddRowsMakeAShortListPlainButNotALongOne_K4(t *testing.T) {
	for records, want := range map[int]string{2: "Bran | Shed | 9", 8: "Grain: Bran; Bin: Shed; Sacks: 9"} {
		rows := "*Grain|*Bin|*Sacks/" + strings.Repeat("Rye|North wing|4/", records) +
			strings.Repeat("|Checked:|Ida/", 4) + "Bran|Shed|9"
		doc := parsetest.MustParse(t, "a.docx", "", docxWith(t, docxGrid(strings.Split(rows, "/")...)))
		if !strings.HasSuffix(doc.Text, want) {
			t.Errorf("with %d records: %q", records, doc.Text)
		}
	}
}

func TestChunksRepeatAFirstRowThatMayBeAHeader_K4(t *testing.T) {
	list := []string{"Grain|Crumb|Taste"}
	for c := 'A'; c <= 'Z'; c++ {
		list = append(list, fmt.Sprintf("Rye %c|Dark %[1]c|Sour %[1]c", c))
	}

	for _, above := range [][]string{nil, {"Baker:|Ida|", "Oven:|North|", "||"}} {
		doc := parsetest.MustParse(t, "a.docx", "", docxWith(t, docxGrid(slices.Concat(above, list)...)))
		last := doc.Blocks[len(doc.Blocks)-1]
		if header := doc.Text[last.Start:max(last.Start, last.Header)]; header != "Grain | Crumb | Taste" {
			t.Errorf("the chunks of %q repeat %q", doc.Text, header)
		}
	}
}
