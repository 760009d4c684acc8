package office

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func le16s(numbers ...int) (out string) {
	for _, n := range numbers {
		out += string([]byte{byte(n), byte(n >> 8)})
	}
	return out
}

func le32s(numbers ...int) (out string) {
	for _, n := range numbers {
		out += le16s(n, n>>16)
	}
	return out
}

func wideString(s string) string {
	out, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(s)))
	return string(out)
}

func zeroPadded(s string, size int) string { return s + strings.Repeat("\x00", max(size-len(s), 0)) }

// makeOLE builds a compound file of less than 64 KB. Streams are padded, so that none is stored in the mini
// stream.
func makeOLE(streams ...parsetest.Entry) []byte {
	const sector, none, end = 512, -1, -2
	chain, data := []int{-3}, ""
	add := func(s string) (first int) {
		first = len(chain)
		for data += zeroPadded(s, (len(s)+sector-1)/sector*sector); len(chain) <= len(data)/sector; {
			chain = append(chain, len(chain)+1)
		}
		chain[len(chain)-1] = end
		return first
	}
	node := func(name string, kind, next, child, first, size int) string {
		return zeroPadded(
			zeroPadded(wideString(name), 64)+le16s(2*len(name)+2, kind|0x100)+le32s(none, next, child),
			116,
		) + le32s(
			first,
			size,
			0,
		)
	}
	directory := node("Root Entry", 5, none, 1, end, 0)
	for i, s := range streams {
		next, content := i+2, zeroPadded(s.Data, 4096)
		if next > len(streams) {
			next = none
		}
		directory += node(s.Name, 2, next, none, add(content), len(content))
	}
	head := zeroPadded(
		oleSignature,
		24,
	) + le16s(
		0x3E,
		3,
		0xFFFE,
		9,
		6,
		0,
	) + le32s(
		0,
		0,
		1,
		add(directory),
		0,
		4096,
		end,
		0,
		end,
		0,
		0,
	)
	free := strings.Repeat("\xFF", sector)
	return []byte((head + free)[:sector] + (le32s(chain...) + free)[:sector] + data)
}

func graphSample() string {
	record := func(kind int, body string) string { return le16s(kind, len(body)) + body }
	label := func(y, x int, s string) string { return record(4, le16s(y, x, 0, len(s)<<8)+"\x00"+s) }
	number := string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(4.5)))
	return record(0x809, le16s(0x680, 5)) + label(0, 0, "Kind") + label(0, 1, "Tons") + label(1, 0, "rye") +
		record(3, le16s(1, 1, 0)+"\x00"+number) + record(0x100D, le16s(0, 0x105)+wideString("Yield"))
}

func rtfWithObject(class, data string) []byte {
	object := le32s(0x501, 2, len(class)+1) + class + "\x00" + le32s(0, 0, len(data)) + data
	return []byte(
		`{\rtf1 See{\object{\*\objdata ` + "\n" + hex.EncodeToString([]byte(object)) + `}{\result{\pict 00}}}\par End}`,
	)
}

func TestRTFGivesTheTextOfItsObjects_K4(t *testing.T) {
	packaged := le16s(2) + "a.txt\x00a.txt\x00" + le16s(0, 3) + le32s(1) + "\x00" + le32s(4) + "Oats"
	for want, source := range map[string][]byte{
		"p Oats":                              rtfWithObject("Package", packaged),
		"p Yield\ntable Kind: rye; Tons: 4.5": rtfWithObject("MSGraph.Chart.8", string(makeOLE(parsetest.Entry{"Workbook", graphSample()}))),
		"p Old text":                          rtfWithObject("Word.Document.6", string(makeWord6(0x409, "Old text\r"))),
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, "a.rtf", "", source), "p See\n"+want+"\np End")
	}
	out := parsetest.MustParse(
		t,
		"a.rtf",
		"",
		rtfWithObject("Equation.3", string(makeOLE(parsetest.Entry{"Equation Native", "x"}))),
	)
	if !slices.ContainsFunc(out.Warnings, func(w string) bool { return strings.Contains(w, "formulas") }) {
		t.Errorf("warnings %q", out.Warnings)
	}
}

func FuzzOLEObject(f *testing.F) {
	f.Add("Workbook", graphSample())
	f.Add("\x01Ole10Native", le32s(30)+le16s(2)+"a\x00a\x00"+le16s(0, 3)+le32s(0, 1)+"x")
	f.Fuzz(func(t *testing.T, name, data string) {
		if len(name) < 32 && len(data) < 32<<10 {
			parsetest.WantResultOrClearError(
				t,
				"a.rtf",
				rtfWithObject("x", string(makeOLE(parsetest.Entry{name, data}))),
			)
		}
	})
}
