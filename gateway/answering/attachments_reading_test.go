package answering

import (
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// fileOf returns a file whose pages take about 500 bytes of a prompt.
func fileOf(name string, pages int32) *attachment.File {
	f := &attachment.File{ID: name, Name: name}
	for page := range pages {
		f.Chunks = append(f.Chunks, attachment.Chunk{Text: strings.Repeat("text ", 80), Page: page + 1})
	}
	return f
}

func pagesIn(part []*v1.Hit, name string) (pages []int32) {
	for _, h := range part {
		if h.GetAttachment() == name {
			pages = append(pages, h.GetPage())
		}
	}
	return pages
}

func TestL11_FilesToCompareShareTheirParts(t *testing.T) {
	files := []*attachment.File{fileOf("old", 20), fileOf("new", 20), fileOf("checklist", 2)}
	got := chooseReading(files, readingOptions{room: 10_000})
	if len(got.parts) != 4 || len(got.gaps) > 0 {
		t.Fatalf("%d parts, and the gaps %q", len(got.parts), got.gaps)
	}

	for i, part := range got.parts {
		before, after := pagesIn(part, "old"), pagesIn(part, "new")
		if !slices.Equal(before, after) || len(pagesIn(part, "checklist")) != 2 {
			t.Errorf("part %d has the pages %v and %v among %d passages", i, before, after, len(part))
		}
	}
}

func TestL11_ALongFileKeepsWhatTheQuestionNames(t *testing.T) {
	file := fileOf("manual", 1000)
	file.Chunks[699].Text += "Kündigungsfristen"
	file.Chunks[799].Text += "契約の解約について"

	o := readingOptions{room: 10_000, queries: []string{"Kündigung?", "解約はいつ"}, page: 900}
	got := chooseReading([]*attachment.File{file}, o)
	if len(got.gaps) != 1 || !strings.HasSuffix(got.gaps[0], "118–699, 701–799, 801–899, 901–1000.") {
		t.Errorf("the gaps are %q", got.gaps)
	}
}

func TestL11_ATruncatedFileSaysSo(t *testing.T) {
	file := fileOf("manual", 100)
	file.Truncate(file.TextSize() / 4)

	gaps := Attachments{Files: []*attachment.File{file}}.gaps(calculation{})
	if len(file.Chunks) != 25 || len(gaps) != 1 ||
		!strings.Contains(gaps[0], "75% of it was left out, starting on page 26") {
		t.Errorf("%d chunks, and the gaps %q", len(file.Chunks), gaps)
	}
}

func TestL11_AShortFileLeavesItsRoomToALongOne(t *testing.T) {
	long, short := fileOf("manual", 200), fileOf("note", 2)
	room := long.TextSize() / 2
	attachment.TruncateAll([]*attachment.File{long}, room)
	attachment.TruncateAll([]*attachment.File{long, short}, room)

	if len(long.Chunks) != 98 || len(short.Chunks) != 2 {
		t.Errorf("the files keep %d and %d chunks", len(long.Chunks), len(short.Chunks))
	}
	if len(long.Warnings) != 1 || !strings.Contains(long.Warnings[0], "51%") {
		t.Errorf("the warnings are %q", long.Warnings)
	}
}
