package parse

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
)

func TestOnlyShortTextAndChunkListsSkipTheSandbox(t *testing.T) {
	const list = `{"chunks": [{"text": "Rye", "vector": [1, 0]}]}`
	for _, c := range []struct {
		mediaType, source string
		want              bool
	}{
		{"text/plain", "Rye", true},
		{"text/plain", strings.Repeat("Rye ", 5000), false},
		{core.TypeChunks, list, true},
		{core.TypeChunks, list + strings.Repeat(" ", 64<<10), false},
		{core.TypeChunks, `{\rtf1 Rye}`, false},
		{core.TypeJSON, list, false},
	} {
		in := Input{MediaType: c.mediaType, Data: strings.NewReader(c.source), Size: int64(len(c.source))}
		if got := New(Options{}).IsShortText(t.Context(), in); got != c.want {
			t.Errorf("%s, %d bytes, %.20q: %v", c.mediaType, in.Size, c.source, got)
		}
	}
}
