package embed

import (
	"strings"
	"sync"

	"granary.dev/granary/internal/pipeline/embed/usemulti"
)

const (
	// batchRows is the number of tokens per forward pass: enough to amortize reading the weights,
	// and few enough to keep other work from waiting long. Such a workspace takes 4.2 MB.
	batchRows = 512
	// A query is truncated to queryTokens. In most languages, queryBytes holds more tokens than that.
	queryTokens = 128
	queryBytes  = 4096
)

// multilingual runs [BuiltinModel]. Nearly all of its weights are read in place from the binary.
type multilingual = neural[int32, usemulti.Text, usemulti.Workspace]

func newMultilingual(parallel int) *multilingual {
	return &multilingual{
		load:    sync.OnceValues(loadMultilingual),
		bulk:    newWorkspaces(parallel, func() *usemulti.Workspace { return usemulti.NewWorkspace(batchRows) }),
		queries: newWorkspaces(parallel, func() *usemulti.Workspace { return usemulti.NewWorkspace(queryTokens) }),
		maxRows: batchRows,
		newText: func(tokens []int32, w window) (usemulti.Text, int) {
			text := usemulti.Text{Tokens: tokens, Windows: []usemulti.Window{usemulti.Window(w)}}
			return text, text.Rows()
		},
		addWindow: addOverlappingWindow,
	}
}

func loadMultilingual() (n network[int32, usemulti.Text, usemulti.Workspace], err error) {
	tokenizer, model, err := usemulti.Open()
	n.encode, n.forward = tokenizer.Encode, model.Embed
	n.encodeQuery = func(text string) []int32 {
		if len(text) > queryBytes {
			text = strings.ToValidUTF8(text[:queryBytes], "")
		}
		tokens := tokenizer.Encode(text)
		if len(tokens) > queryTokens {
			tokens = append(tokens[:queryTokens-1], usemulti.EndToken)
		}
		return tokens
	}
	return n, err
}

// addOverlappingWindow keeps the windows of a text that overlap together, because what they share is computed once.
func addOverlappingWindow(text usemulti.Text, w window) (_ usemulti.Text, rows int, ok bool) {
	if w.From >= text.Windows[len(text.Windows)-1].To {
		return text, 0, false
	}
	before := text.Rows()
	text.Windows = append(text.Windows, usemulti.Window(w))
	return text, text.Rows() - before, true
}
