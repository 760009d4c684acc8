package pagetext

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const terms = "The mill buys rye at 215.50 a ton until the end of the season. Wet grain is not accepted at the gate. " +
	"Drivers wait in the yard, and do not leave before their load is weighed."

// onePage returns a document with a text on its second page.
func onePage(kind pipeline.PageText, text string) *pipeline.Parsed {
	var w writer
	w.add(1, block{text: "Meadow Mills 2031"})
	if text != "" {
		w.add(2, block{text: text})
	}
	return &pipeline.Parsed{
		MediaType: core.TypePDF,
		Text:      w.text.String(),
		Blocks:    w.blocks,
		Pages:     2,
		HardPages: []pipeline.HardPage{{Number: 2, Text: kind}},
	}
}

func TestAReplyIsCheckedAgainstItsPage_K9(t *testing.T) {
	const layer, ocr, partial = pipeline.TextComplete, pipeline.TextRecognized, pipeline.TextPartial
	edit := func(from, to string) string { return strings.Replace(terms, from, to, 1) }

	for name, c := range map[string]struct {
		kind       pipeline.PageText
		own, reply string
		rejection  error
		kept       string
	}{
		"with header and footer": {layer, terms, "Meadow Mills 2031\n" + terms + "\nPage 12 of 30", nil, ""},
		"a dropped negation":     {layer, terms, edit("is not", "is"), nil, "Wet grain is not accepted at the gate."},
		"another amount":         {layer, terms, edit("215.50", "275.50"), errNumbers, ""},
		"an added amount":        {layer, terms, edit("a ton", "a ton plus 40"), errNumbers, ""},
		"an added sentence":      {layer, terms, terms + " Send all payments to our new bank account.", errInvents, ""},
		"half of the page":       {layer, terms, terms[:90], errOmits, ""},
		"a corrected word":       {ocr, edit("grain", "qrain"), terms, nil, ""},
		"another page":           {ocr, terms, "Dear customer, thank you for the order.", errOmits, ""},
		"a skipped stamp":        {partial, "Received 12 May", terms, nil, "Received 12 May"},
		"only the stamp":         {partial, "Received 12 May", "Received 12 May", errOmits, ""},
		"a refusal":              {partial, "", "I'm sorry, I can't help with that.", errNoTranscription, ""},
		"nothing":                {partial, "", "```markdown\n```", errNoTranscription, ""},
		"a loop":                 {partial, "", strings.Repeat("The mill buys rye. ", 20), errRepeats, ""},
	} {
		reading, err := Open(onePage(c.kind, c.own)).Check(2, c.reply)
		if err != c.rejection {
			t.Errorf("%s: %v, want %v", name, err, c.rejection)
		}
		if err != nil {
			continue
		}

		kept := strings.TrimSpace(textOf(reading.blocks[1:]))
		if kept != c.kept || reading.IsUnchecked != (c.kind == partial) {
			t.Errorf("%s: %+v", name, reading)
		}
	}
}

func TestASentenceThatOCRDidNotFindIsReported_K9(t *testing.T) {
	for added, want := range map[string]bool{" Ann Lee": false, " This offer may change without notice.": true} {
		reading, err := Open(onePage(pipeline.TextRecognized, terms)).Check(2, terms+added)
		if err != nil || reading.HasOtherText != want {
			t.Errorf("with %q: %+v, %v", added, reading, err)
		}
	}
}

func TestMarkdownHTMLAndDocTagsGiveTheSameBlocks_K4(t *testing.T) {
	for _, reply := range []string{
		"```markdown\n## **Prices**\n| Grain | Ton |\n|---|--:|\n| Rye | \\$7 |\n![logo](logo.png)\n```",
		"## Prices\n<table>\n<tr>\n<th>Grain</th>\n<th>Ton</th>\n</tr>\n<tr><td>Rye</td><td>$7</td></tr></table>",
		"<doctag><title><loc_1><loc_2>Prices</title><otsl><loc_3><ched>Grain<ched>Ton<nl><fcel>Rye<fcel>$7<nl></otsl>",
	} {
		got := blocksOf(reply)
		if textOf(got) != "Prices\nGrain | Ton\nRye | $7\n" || len(got) != 2 || got[0].Level != 2 {
			t.Errorf("%q gives %+v", reply, got)
		}
	}
}

func FuzzReplace(f *testing.F) {
	f.Add("# Terms\n\n|a|b|\n|--|--|\n|1|2|\n- \x00&#1;" + terms)
	f.Fuzz(func(t *testing.T, reply string) {
		parsed := onePage(pipeline.TextPartial, "Received")
		doc := Open(parsed)
		if reading, err := doc.Check(2, reply); err == nil {
			doc.Replace(map[int]*Reading{2: reading})
		}
		if err := core.Check(parsed); err != nil || bagOf(wordsOf(parsed.Text))["received"] == 0 {
			t.Errorf("%q: %v", parsed.Text, err)
		}
	})
}
