package textdoc

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const sampleLooseJSON = "{ // the mill\n\"url\": \"http://a/*b*/,]\", /* two\nlines */ \"tons\": [1, NaN, /* last */ ],\n}"

func TestJSONMayHaveCommentsAndTrailingCommas_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.json", "", []byte(sampleLooseJSON))
	parsetest.WantOutline(t, p, "p url: http://a/*b*/,]\np tons[0]: 1⏎tons[1]: NaN")
	if len(p.Warnings) != 1 {
		t.Errorf("warnings %q", p.Warnings)
	}
}

func TestInvalidJSONIsRefusedWithItsLine_K4(t *testing.T) {
	wantTextError(t, "a.json", "{/*\n*/\"a\": 1\n\n\"b\": 2}", core.ReasonMalformed, "line 4")
	wantTextError(t, "a.json", "{\"a\": 1,\n\"b\":\n'x'}", core.ReasonMalformed, "line 3")
	wantTextError(t, "a.jsonl", "{}\n{}\n{\"a\":tru}\n{}", core.ReasonMalformed, "line 3")
	wantTextError(t, "a.json", "[1,\n2\n", core.ReasonMalformed, "ends unexpectedly at line 2")
	wantTextError(t, "a.jsonl", "{}\n1\n2\n3\nx\n{}", core.ReasonMalformed, "line 5")
	wantTextError(t, "a.json", "[\"one\ntwo\"]", core.ReasonMalformed, "line 1")
	wantTextError(t, "a.json", "{}\n/* never closed\n{\"a\":1}", core.ReasonMalformed, "line 2")
	wantTextError(t, "a.ipynb", "{\"cells\":\n[}", core.ReasonMalformed, "line 2")
}

const sampleNotebook = `{"cells":[
{"cell_type":"markdown","source":["# Yields\n","\n","- rye ![x](data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJ)"]},
{"cell_type":"code","source":"for y in years:\n    show(y)","outputs":[
 {"output_type":"stream","text":["10%\r100%\n","\u001b[31mdone\u001b[0m\n"]},
 {"output_type":"display_data","data":{"image/png":"iVBORw0KGgo=","text/plain":["<Figure size 640x480 with 1 Axes>"]}},
 {"output_type":"execute_result","data":{"text/plain":"...","text/html":"<table><tr><th>Grain<th>Tons<tr><td>rye<td>9</table>"}},
 {"output_type":"error","ename":"KeyError","evalue":"'oats'","traceback":["x"]}]}],
"metadata":{"language_info":{"name":"python"}},"nbformat":4}`

func TestNotebookGivesCellsAndTextOutputs_K4(t *testing.T) {
	for _, name := range []string{"a.ipynb", "a.json"} {
		p := parsetest.MustParse(t, name, "", []byte(sampleNotebook))
		parsetest.WantOutline(t, p, `
h1 Yields
li - rye ![x](data:image/png)
code for y in years:⏎    show(y)
code 100%⏎done
table Grain: rye; Tons: 9
code KeyError: 'oats'`)
		if p.Title != "Yields" || p.Metadata["programming_language"] != "python" ||
			!strings.HasSuffix(strings.Join(p.Warnings, ""), "skipped: 2") {
			t.Errorf("%q %v %q", p.Title, p.Metadata, p.Warnings)
		}
	}
	old := `{"worksheets":[{"cells":[{"cell_type":"heading","level":2,"source":["Old"]},{"cell_type":"code","input":["1+1"],"outputs":[{"text":["2"]}]}]}]}`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.ipynb", "", []byte(old)), "h2 Old\ncode 1+1\ncode 2")
}

func FuzzNotebook(f *testing.F)  { fuzzTextFormat(f, "a.ipynb", sampleNotebook) }
func FuzzLooseJSON(f *testing.F) { fuzzTextFormat(f, "a.json", sampleLooseJSON, sampleJSONFeed) }
