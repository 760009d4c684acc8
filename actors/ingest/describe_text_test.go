package ingest

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
)

func TestK8_DescriptionsMoveAllLaterOffsets(t *testing.T) {
	parsed := &pipeline.Parsed{
		Text: "One\n\nTwo\n\nHead\n\na|b\n1|2\n\nOne",
		Blocks: []pipeline.Block{
			{Start: 0, End: 3, Figure: &pipeline.Figure{ID: "described"}},
			{Start: 5, End: 8, Figure: &pipeline.Figure{ID: "other"}},
			{Start: 10, End: 14, Kind: pipeline.BlockHeading},
			{Start: 16, End: 23, Header: 19, Kind: pipeline.BlockTable},
			{Start: 25, End: 28, Figure: &pipeline.Figure{ID: "described"}},
		},
		Anchors: map[int]string{10: "head"},
	}
	insertDescriptions(parsed, func(id string) string { return map[string]string{"described": "A map."}[id] })

	var texts []string
	for _, b := range parsed.Blocks {
		texts = append(texts, parsed.Text[b.Start:b.End])
	}
	const described = "One\n\n" + kb.DescriptionMark + "A map."
	if want := []string{described, "Two", "Head", "a|b\n1|2", described}; !slices.Equal(texts, want) {
		t.Fatalf("the blocks are %q", texts)
	}

	heading, table := parsed.Blocks[2], parsed.Blocks[3]
	if parsed.Anchors[heading.Start] != "head" || parsed.Text[table.Start:table.Header] != "a|b" {
		t.Errorf("anchors %v, table %+v", parsed.Anchors, table)
	}
	if parsed.Blocks[4].Figure.Described != len("One\n\n") || parsed.Blocks[1].Figure.Described != 0 {
		t.Errorf("the figures are %+v and %+v", parsed.Blocks[4].Figure, parsed.Blocks[1].Figure)
	}
}
