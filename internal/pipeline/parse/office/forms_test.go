package office

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestAHeaderNamesValuesOnlyOnEvidence_K9(t *testing.T) {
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
		"a list with a bold header": {
			"*Miller|*Shift|*Stone|*Grain/Ida|Early|Granite|Rye",
			"Miller: Ida; Shift: Early; Stone: Granite; Grain: Rye",
		},
		"a list whose first column is bold too": {
			"*Miller|*Shift/*Ida|Early/*Bo|Late",
			"Miller: Ida; Shift: Early/Miller: Bo; Shift: Late",
		},
		"a list without formatting": {
			"Name|Team|Position|Room/Ida|Buying|Clerk|Lake",
			"Name: Ida; Team: Buying; Position: Clerk; Room: Lake",
		},
		"signatures below a list": {
			"*Grain|*Bin|*Sacks|*Farm/Rye|North|4|Hillside/Oats|South|6|Brook/Checked:|Ida|Approved:|Bo",
			"Grain: Rye; Bin: North; Sacks: 4; Farm: Hillside/Grain: Oats; Bin: South; Sacks: 6; Farm: Brook/" +
				"Checked: | Ida | Approved: | Bo",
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
			"Grain: Rye; Bin: North wing/Grain: Oats; Bin: South wing/Name: Ida; Role: Miller",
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
			"Bin: All; Grain: All; May: 9; June: 8/Bin: Code; Grain: Name/Bin: N; Grain: Rye; May: 4; June: 5",
		},
		"a form whose first value is bold too": {
			"*Project title|*Windmill/*Sponsor:|Ida/*Millwright:|Bo",
			"Project title | Windmill/Sponsor: | Ida/Millwright: | Bo",
		},
		"a remark below serial numbers": {
			"*Lot|*Grain|*Bin/1|Rye|North/2||/Keep them dry||",
			"Lot: 1; Grain: Rye; Bin: North/Lot: 2/Keep them dry",
		},
		"a bold record": {
			"*Grain|*Bin/Rye|North wing/*Oats|*Loft/Bran|South wing",
			"Grain: Rye; Bin: North wing/Grain: Oats; Bin: Loft/Grain: Bran; Bin: South wing",
		},
	} {
		doc := parsetest.MustParse(t, "a.docx", "", docxWith(t, docxGrid(strings.Split(c.rows, "/")...)))
		if got := strings.ReplaceAll(doc.Text, "\n", "/"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestOddRowsEndAShortListButNotALongOne_K4(t *testing.T) {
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
