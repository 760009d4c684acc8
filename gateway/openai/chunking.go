package openai

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/openai/wire"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The allowed chunk sizes.
const (
	tokensLeast = 100
	tokensMost  = 4096
)

// strategy is a file's chunking strategy. Without one, or with "auto", the knowledge base's settings apply.
type strategy struct {
	Type   string       `json:"type"`
	Static *staticSizes `json:"static,omitempty"`
}

type staticSizes struct {
	Size    int32 `json:"max_chunk_size_tokens"`
	Overlap int32 `json:"chunk_overlap_tokens"`
}

// config converts it to a document's setting.
func (s *strategy) config(at string) (*v1.ChunkingConfig, error) {
	switch {
	case s == nil, s.Type == "auto" && s.Static == nil:
		return nil, nil
	case s.Type != "static" || s.Static == nil:
		return nil, wire.Invalid(at+".type",
			"The chunking type must be 'auto', or 'static' with its sizes in 'static'.")
	case s.Static.Size < tokensLeast || s.Static.Size > tokensMost:
		return nil, wire.Invalid(
			at+".static.max_chunk_size_tokens",
			fmt.Sprintf("The maximum chunk size must be between %d and %d tokens.", tokensLeast, tokensMost),
		)
	case s.Static.Overlap < 0 || s.Static.Overlap > s.Static.Size/2:
		return nil, wire.Invalid(at+".static.chunk_overlap_tokens",
			"The chunk overlap must be between 0 and half the chunk size.")
	}
	return &v1.ChunkingConfig{MaxTokens: proto.Int32(s.Static.Size), OverlapTokens: proto.Int32(s.Static.Overlap)}, nil
}

// strategyOf returns the requested strategy. This protocol cannot express the knowledge base's own settings.
func strategyOf(c *v1.ChunkingConfig) *strategy {
	if c.GetMaxTokens() == 0 {
		return &strategy{Type: "other"}
	}
	return &strategy{Type: "static", Static: &staticSizes{Size: c.GetMaxTokens(), Overlap: c.GetOverlapTokens()}}
}
