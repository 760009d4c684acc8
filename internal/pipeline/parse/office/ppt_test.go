package office

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func pptAtom(kind, instance int, body ...string) string {
	all := strings.Join(body, "")
	return le16s(instance<<4, kind) + le32s(len(all)) + all
}

func pptBox(kind, instance int, children ...string) string {
	return string([]byte{byte(instance<<4 | 0xF)}) + pptAtom(kind, instance, children...)[1:]
}

func pptWords(role int, text string) string {
	return pptAtom(rtTextHeaderAtom, 0, le32s(role)) + pptAtom(rtTextCharsAtom, 0, wideString(text))
}

func pptShapeOf(text string, more ...string) string {
	return pptBox(
		artSpContainer,
		0,
		pptAtom(artFSP, 1, le32s(0, 0)),
		strings.Join(more, ""),
		pptBox(artClientTextbox, 0, text),
	)
}

func pptPageOf(kind, notes int, shapes ...string) string {
	return pptBox(
		kind,
		0,
		pptAtom(rtSlideAtom, 0, le32s(0, 0, 0, 0, notes, 0)),
		pptBox(rtDrawing, 0, pptBox(artDgContainer, 0, pptBox(artSpgrContainer, 0, shapes...))),
	)
}

// pptSave appends a save to the stream: objects by their numbers, a directory of them, and an edit.
func pptSave(stream string, before, key int, objects map[int]string) (out string, edit int) {
	directory := ""
	for number := range 10 {
		if o, ok := objects[number]; ok {
			directory, stream = directory+le32s(1<<20|number, len(stream)), stream+o
		}
	}
	out = stream + pptAtom(rtPersistDirectoryAtom, 0, directory)
	return out + pptAtom(rtUserEditAtom, 0, le32s(0, 0, before, len(stream), 1, 0, 0, key)), len(out)
}

func pptSample() string {
	entry := func(object, id int) string { return pptAtom(rtSlidePersistAtom, 0, le32s(object, 0, 0, id, 0)) }
	cell := func(text string, box ...int) string {
		return pptShapeOf(pptWords(pptOther, text), pptAtom(artChildAnchor, 0, le32s(box...)))
	}
	table := pptBox(
		artSpgrContainer,
		0,
		pptBox(artSpContainer, 0, pptAtom(artTertiaryFOPT, 1, le16s(propTableProperties), le32s(1))),
		cell(
			"5",
			200,
			200,
			300,
			300,
		),
		cell("B", 100, 200, 200, 300),
		cell("4", 200, 100, 300, 200),
		cell("", 100, 100, 200, 200),
		cell(
			"rye",
			0,
			100,
			100,
			300,
		),
		cell("Tons", 200, 0, 300, 100),
		cell("Bin", 100, 0, 200, 100),
		cell("Kind", 0, 0, 100, 100),
	)
	numbered := pptBox(
		artClientData,
		0,
		pptBox(
			rtProgTags,
			0,
			pptBox(
				5002,
				0,
				pptAtom(rtBinaryTagDataBlob, 0, pptAtom(rtStyleTextProp9Atom, 0, le32s(3<<24), le16s(1, 9, 2))),
			),
		),
	)
	symbol := pptWords(pptOther,
		"5 mg") + pptAtom(rtStyleTextPropAtom, 0, le32s(5), le16s(0), le32s(0, 2, 0, 1, 1<<16), le16s(0), le32s(2, 0))
	first, edit := pptSave("", 0, 0, map[int]string{
		1: pptBox(rtDocument, 0, pptBox(rtSlideListWithText, 0, entry(2, 256), entry(3, 257), entry(4, 258))),
		2: pptPageOf(rtSlide, 0, pptShapeOf(pptWords(pptTitle, "Rewritten"))),
		3: pptPageOf(rtSlide, 0, pptShapeOf(pptWords(pptTitle, "Deleted"))),
		4: pptPageOf(
			rtSlide,
			300,
			pptShapeOf(pptWords(pptBody, "Fill\rStart"), numbered),
			pptShapeOf(pptAtom(rtOutlineTextRefAtom, 0, le32s(0))),
		),
		5: pptPageOf(rtNotes, 0, pptShapeOf(pptWords(pptNote, "Say hello."))),
	})
	second, _ := pptSave(first, edit, 0, map[int]string{
		1: pptBox(
			rtDocument,
			0,
			pptBox(rtEnvironment, 0, pptBox(rtFontCollection, 0, pptAtom(4023, 0, wideString("Symbol")))),
			pptBox(
				rtHeadersFooters,
				3,
				pptAtom(rtHeadersFootersAtom, 0, le16s(0, 0x20)),
				pptAtom(rtCString, 2, wideString("Mill Ltd")),
			),
			pptBox(
				rtSlideListWithText,
				0,
				entry(4, 258),
				pptWords(pptTitle, "Шаги"),
				entry(2, 256),
			),
			pptBox(rtSlideListWithText, 2, entry(5, 300)),
		),
		2: pptPageOf(rtSlide, 0, pptShapeOf(pptWords(pptTitle, "Stock")), table, pptShapeOf(symbol)),
	})
	return second
}

func makePPT(stream string) []byte { return makeOLE(parsetest.Entry{"PowerPoint Document", stream}) }

func TestPPTGivesItsCurrentSlidesInOrder_K4(t *testing.T) {
	out := parsetest.MustParse(t, "a.ppt", "", makePPT(pptSample()))
	parsetest.WantOutline(t, out, `
h1@1 Шаги
li@1 b) Fill
li@1 c) Start
p@1 Mill Ltd
p@1 Say hello.
h1@2 Stock
table@2 Kind: rye; Tons: 4⏎Kind: rye; Bin: B; Tons: 5
p@2 5 μg`)
	if out.Title != "Шаги" || out.Pages != 2 || len(out.Warnings) > 0 {
		t.Errorf("%+v", out)
	}
}

func TestPPTThatCannotBeReadSaysWhy_K4(t *testing.T) {
	locked, _ := pptSave("", 0, 2, map[int]string{1: pptAtom(7, 0, "scrambled")})
	parsetest.WantReason(t, core.FromBytes("locked.ppt", "", makePPT(locked)), core.ReasonEncrypted)
	parsetest.WantReason(t, core.FromBytes("cut.ppt", "", makePPT(pptSample()[:100])), core.ReasonMalformed)
	parsetest.WantReason(
		t,
		core.FromBytes(
			"95.ppt",
			"",
			makeOLE(parsetest.Entry{"PowerPoint Document", ""}, parsetest.Entry{"PersistentStorage Directory", ""}),
		),
		core.ReasonUnsupported,
	)
	in := core.FromBytes("long.ppt", "", makePPT(pptSample()))
	in.Limits.Pages = 1
	parsetest.WantReason(t, in, core.ReasonTooManyPages)
}

func FuzzPPT(f *testing.F) {
	f.Add(pptSample())
	f.Fuzz(func(t *testing.T, stream string) {
		if len(stream) < 48<<10 {
			parsetest.WantResultOrClearError(t, "a.ppt", makePPT(stream))
		}
	})
}
