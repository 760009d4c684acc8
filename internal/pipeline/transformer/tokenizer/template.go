package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// template holds the special tokens around one text, and around and between two.
type template struct {
	single [2][]int32
	pair   [3][]int32

	typed          bool // the second text has the token type 1
	untypedBetween int  // tokens of pair[1] that still have the type 0
}

// templateItem is a special token or a text in a TemplateProcessing post-processor.
type templateItem struct {
	SpecialToken, Sequence *struct {
		ID   string `json:"id"`
		Type int    `json:"type_id"`
	}
}

func newTemplate(c *component) (template, error) {
	if c == nil {
		return template{}, fmt.Errorf("%w: there is no post-processor to add special tokens", ErrUnsupported)
	}
	switch c.Type {
	case "Sequence":
		// ByteLevel only adjusts offsets.
		others := slices.DeleteFunc(slices.Clone(c.Processors), func(p *component) bool {
			return p != nil && p.Type == "ByteLevel"
		})
		if len(others) == 1 {
			return newTemplate(others[0])
		}
	case "TemplateProcessing":
		return parseTemplate(c)
	case "BertProcessing", "RobertaProcessing":
		var cls, sep int32
		if err := errors.Join(json.Unmarshal(c.Cls[1], &cls), json.Unmarshal(c.Sep[1], &sep)); err != nil {
			return template{}, err
		}
		t := template{single: [2][]int32{{cls}, {sep}}, pair: [3][]int32{{cls}, {sep, sep}, {sep}}}
		if c.Type == "BertProcessing" {
			t.pair[1], t.typed, t.untypedBetween = []int32{sep}, true, 1
		}
		return t, nil
	}
	return template{}, fmt.Errorf("%w post-processor %q", ErrUnsupported, c.Type)
}

func parseTemplate(c *component) (t template, err error) {
	fill := func(parts [][]int32, items []templateItem) {
		at := 0
		for _, item := range items {
			switch {
			case item.SpecialToken != nil:
				ids := c.SpecialTokens[item.SpecialToken.ID].IDs
				parts[at] = append(parts[at], ids...)
				if len(parts) == len(t.pair) && at == 1 && item.SpecialToken.Type == 0 {
					t.untypedBetween += len(ids)
				}
			case item.Sequence != nil && at+1 < len(parts) && item.Sequence.ID == "AB"[at:at+1]:
				t.typed = at == 1 && item.Sequence.Type == 1
				at++
			default:
				err = fmt.Errorf("%w order of texts in the post-processor", ErrUnsupported)
			}
		}
	}
	fill(t.single[:], c.Single)
	fill(t.pair[:], c.Pair)
	return t, err
}

func (t template) ids() []int32 {
	return slices.Concat(t.single[0], t.single[1], t.pair[0], t.pair[1], t.pair[2])
}
