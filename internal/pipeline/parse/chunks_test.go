package parse

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const chunkList = `{"title":"Travel","chunks":[{"text":" # One\n\nTwo\u0000 ","headings":["A"," ","B\nC"],"page":3},{"text":"Three"}]}`

func TestAChunkListKeepsItsChunks_L5(t *testing.T) {
	p := parsetest.MustParse(t, "travel.json", core.TypeChunks, []byte(chunkList))
	got := fmt.Sprintf("%s %d %q", p.Title, p.Pages, p.ChunkHeadings)
	for _, b := range p.Blocks {
		got += fmt.Sprintf(" %q@%d", p.Text[b.Start:b.End], b.Page)
	}
	if want := `Travel 3 [["A" "B C"] []] "# One\n\nTwo"@3 "Three"@0`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAnInvalidChunkListNamesTheFault_L5(t *testing.T) {
	for source, want := range map[string]string{
		`["a"]`:                                 "unexpected array",
		`{"chunks":[]}`:                         "no chunks",
		`{"chunks":[{"text":"a"}]} {}`:          "text after",
		`{"chunks":[{"text":"a"},{"text":""}]}`: "chunks[1] has no text",
		`{"chunks":[{"content":"a"}]}`:          `unknown field "content"`,
		`{"chunks":[{"text":"a","page":-1}]}`:   "page -1",
		`{"chunks":[{"text":"a","headings":["","","","","","",""]}]}`: "7 headings",
		`{"chunks":[{"text":"` + strings.Repeat("a", 16385) + `"}]}`:  "the limit is 16384",
	} {
		_, err := Parse(t.Context(), Input{Name: "a.chunks", Data: strings.NewReader(source), Size: int64(len(source))})
		if pipeline.FailureOf(err) != core.ReasonMalformed || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %s", source, err, want)
		}
	}
}

func FuzzChunkList(f *testing.F) {
	f.Add([]byte(chunkList))
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, "a.chunks", data) })
}
