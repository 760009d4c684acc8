package embed

import (
	"fmt"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/uselite"
)

// english runs the legacy English-only model. Loading takes about 40 ms and 21 MB, and a forward
// pass another 3.5 MB.
type english = neural[int, []int, uselite.Workspace]

func newEnglish(parallel int) *english {
	return &english{
		load: sync.OnceValues(loadEnglish),
		bulk: newWorkspaces(parallel, func() *uselite.Workspace {
			return uselite.NewWorkspace(uselite.BatchTokens)
		}),
		queries: newWorkspaces(parallel, func() *uselite.Workspace { return uselite.NewWorkspace(uselite.MaxTokens) }),
		maxRows: uselite.BatchTokens,
		newText: func(tokens []int, w window) ([]int, int) { return tokens[w.From:w.To], w.To - w.From },
	}
}

func loadEnglish() (n network[int, []int, uselite.Workspace], err error) {
	weights, err := uselite.Builtin()
	if err != nil {
		return n, fmt.Errorf("load built-in model: %w", err)
	}
	tokenizer, err := uselite.NewTokenizer(weights.Vocabulary)
	n.encode, n.forward = tokenizer.Encode, uselite.NewModel(weights).Forward
	n.encodeQuery = func(text string) []int {
		tokens := tokenizer.Encode(text)
		return tokens[:min(len(tokens), uselite.MaxTokens)]
	}
	return n, err
}
