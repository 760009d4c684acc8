package office

import (
	"bytes"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/richardlehane/mscfb"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func readMill(t testing.TB, name string) []byte {
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestDOCAndRTFOfAWordProcessorGiveTheirText_K4(t *testing.T) {
	for _, name := range []string{"mill.doc", "mill.rtf"} {
		out := parsetest.MustParse(t, name, "", readMill(t, name))
		parsetest.WantOutline(t, out, `
h1 1 Grinding
p Take grain[1] from the bins.
p Mind the stone.
h2 1.1 Steps
li 1. Fill
li a) slowly
li 2. Start
table Kind: rye; Tons: 4⏎Kind: rye; Bin: B; Tons: 5⏎Kind: all; Bin: all; Tons: 9
p Done.[i]
p [1] Мука, 小麦 🌾.
p [i] Sweep.
p Comment: Which bins?
p Mill handbook`)
		if out.Title != "Mühle" || out.Metadata["author"] != "Sales" {
			t.Errorf("%s: title %q, %v", name, out.Title, out.Metadata)
		}
	}
}

func word6Stream(language int, text string) string {
	return zeroPadded(
		zeroPadded(zeroPadded(le16s(0xA5DC, 101, 0, language), 0x18)+le32s(0x300), 0x34)+le32s(len(text)),
		0x300,
	) + text
}

func makeWord6(language int, text string) []byte {
	return makeOLE(parsetest.Entry{"WordDocument", word6Stream(language, text)})
}

func TestDOCOfWord6IsReadInTheCodePageOfItsLanguage_K4(t *testing.T) {
	const flour = "\xEC\xF3\xEA\xE0\r"
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.doc", "", makeWord6(0x419, flour)), "p мука")
	if out := parsetest.MustParse(t, "a.doc", "", makeWord6(0x409, flour)); len(out.Warnings) != 1 {
		t.Errorf("warnings %q", out.Warnings)
	}
}

// makeWord97 makes a file whose text is at 0x400, with pieces given by their length and offset.
func makeWord97(flags int, text string, pieces ...[2]int) []byte {
	starts, records, length := le32s(0), "", 0
	for _, p := range pieces {
		length += p[0]
		starts, records = starts+le32s(length), records+le16s(0)+le32s(p[1])+le16s(0)
	}
	table := "\x02" + le32s(len(starts+records)) + starts + records
	head := zeroPadded(zeroPadded(le16s(0xA5EC, 193, 0, 0, 0, flags), 0x4C)+le32s(length), 0x98) + le16s(93)
	return makeOLE(
		parsetest.Entry{
			"WordDocument",
			zeroPadded(zeroPadded(head, 0x9A+8*fibClx)+le32s(0, len(table)), 0x400) + text,
		},
		parsetest.Entry{"0Table", table},
	)
}

func narrowPiece(at, length int) [2]int { return [2]int{length, 1<<30 | 2*(0x400+at)} }

func TestFastSavedDOCGivesItsCurrentText_K4(t *testing.T) {
	data := makeWord97(
		4,
		"Costs 10 \x80\r\x00"+wideString("½ or 12"),
		narrowPiece(0, 6),
		[2]int{7, 0x400 + 12},
		narrowPiece(8, 3),
	)
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.doc", "", data), "p Costs ½ or 12 €")
}

func TestDOCFieldsGiveWhatTheyShow_K4(t *testing.T) {
	const text = "\x13IF \x13PAGE\x141\x15 = 1\x14first\x15 \x13SYMBOL 109 \\f \"Symbol\"\x15g \x13XE \"x\"\x15\x13EQ \\o\\ad(\\s\\up 9(mu),word)\x15\r"
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.doc", "", makeWord97(0, text, narrowPiece(0, len(text)))),
		"p first μg word")
}

func TestDOCThatCannotBeReadSaysWhy_K4(t *testing.T) {
	parsetest.WantReason(
		t,
		core.FromBytes("locked.doc", "", makeWord97(0x100, "a\r", narrowPiece(0, 2))),
		core.ReasonEncrypted,
	)
	parsetest.WantReason(t, core.FromBytes("no-pieces.doc", "", makeWord97(0, "")), core.ReasonMalformed)
	parsetest.WantReason(
		t,
		core.FromBytes(
			"managed.doc",
			"",
			makeOLE(
				parsetest.Entry{"WordDocument", word6Stream(0x409, "A notice\r")},
				parsetest.Entry{"\tDRMContent", ""},
			),
		),
		core.ReasonEncrypted,
	)
	same := make([][2]int, 500)
	for i := range same {
		same[i] = narrowPiece(0, 3000)
	}
	parsetest.WantReason(
		t,
		core.FromBytes("same-bytes.doc", "", makeWord97(0, strings.Repeat("a", 3000), same...)),
		core.ReasonMalformed,
	)
	out := parsetest.MustParse(t, "cut.doc", "", makeWord97(0, "a\r", narrowPiece(0, 2), narrowPiece(1<<20, 2)))
	if len(out.Warnings) != 1 {
		t.Errorf("warnings %q", out.Warnings)
	}
}

func FuzzDOC(f *testing.F) {
	r, err := mscfb.New(bytes.NewReader(readMill(f, "mill.doc")))
	if err != nil {
		f.Fatal(err)
	}
	streams := map[string]string{}
	for _, file := range r.File {
		data, _ := io.ReadAll(file)
		streams[file.Name] = string(data)
	}
	f.Add(streams["WordDocument"], streams["1Table"], streams["SummaryInformation"])
	f.Add(word6Stream(0x409, "a\x07b\x07\x07c\r"), "", "")
	f.Fuzz(func(t *testing.T, main, table, summary string) {
		if len(main)+len(table)+len(summary) < 48<<10 {
			parsetest.WantResultOrClearError(
				t,
				"a.doc",
				makeOLE(
					parsetest.Entry{"WordDocument", main},
					parsetest.Entry{"1Table", table},
					parsetest.Entry{"\x05SummaryInformation", summary},
				),
			)
		}
	})
}
