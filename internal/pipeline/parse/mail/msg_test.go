package mail

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func mapiBytes(values ...any) string {
	var out []byte
	for _, v := range values {
		switch v := v.(type) {
		case string:
			out = append(out, v...)
		case int:
			out = binary.LittleEndian.AppendUint32(out, uint32(v))
		default:
			out, _ = binary.Append(out, binary.LittleEndian, v)
		}
	}
	return string(out)
}

func mapiWide(s string) string { return mapiBytes(utf16.Encode([]rune(s))) }

func mapiPadded(s string, to int) string { return s + strings.Repeat("\x00", (to-len(s)%to)%to) }

// makeMSG makes a compound file of small streams, which are named by their paths.
func makeMSG(streams map[string]string) []byte {
	const none, end = -1, -2
	type node struct {
		name                            string
		kind, right, child, start, size int
	}
	nodes, index := []node{{"Root Entry", 5, none, none, 0, 0}}, map[string]int{}
	var mini, miniFAT, fat, dir string
	chain := func(table *string, sectors int) int {
		start := len(*table) / 4
		for i := 1; i < sectors; i++ {
			*table += mapiBytes(start + i)
		}
		*table += mapiBytes(end)
		return start
	}
	for _, path := range slices.Sorted(maps.Keys(streams)) {
		at, walked := 0, ""
		for name := range strings.SplitSeq(path, "/") {
			if walked += "/" + name; index[walked] == 0 {
				nodes = append(nodes, node{name, 1, nodes[at].child, none, 0, 0})
				index[walked], nodes[at].child = len(nodes)-1, len(nodes)-1
			}
			at = index[walked]
		}
		data := mapiPadded(streams[path], 64)
		nodes[at].kind, nodes[at].size, nodes[at].start = 2, len(streams[path]), chain(&miniFAT, len(data)/64)
		mini += data
	}
	fat, mini, miniFAT = mapiBytes(-3), mapiPadded(mini, 512), mapiPadded(miniFAT, 512)
	nodes[0].start, nodes[0].size = chain(&fat, len(mini)/512), len(mini)
	for _, n := range nodes {
		dir += mapiBytes(
			mapiPadded(mapiWide(n.name), 64),
			uint16(2*len(n.name)+2),
			uint8(n.kind),
			uint8(1),
			none,
			n.right,
			n.child,
			[36]byte{},
			n.start,
			n.size,
			0,
		)
	}
	dir = mapiPadded(dir, 512)
	miniAt, dirAt := chain(&fat, len(miniFAT)/512), chain(&fat, len(dir)/512)
	header := mapiBytes(
		"\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1",
		[16]byte{},
		[]uint16{0x3E, 3, 0xFFFE, 9, 6, 0, 0, 0},
		0,
		1,
		dirAt,
		0,
		4096,
		miniAt,
		len(miniFAT)/512,
		end,
		0,
		0,
	)
	return []byte(
		header + strings.Repeat(
			"\xFF",
			512-len(header),
		) + fat + strings.Repeat(
			"\xFF",
			512-len(fat),
		) + mini + miniFAT + dir,
	)
}

// packRTF writes the start of a text as a reference to the window, and the rest as it is.
func packRTF(rtf string) string {
	const known = len(`{\rtf1\ansi`)
	items := append([]string{mapiBytes(uint8(0), uint8(known-2))}, strings.Split(rtf[known:], "")...)
	at := len(rtfDictionary) + len(rtf)
	packed := ""
	for run := range slices.Chunk(append(items, mapiBytes(uint8(at>>4), uint8(at<<4))), 8) {
		var flags uint8
		for i, item := range run {
			flags |= uint8(len(item)-1) << i
		}
		packed += mapiBytes(flags, strings.Join(run, ""))
	}
	return mapiBytes(len(packed)+12, len(rtf), "LZFu", 0, packed)
}

func sampleMSG() []byte {
	const file, inner, copyTo = "__attach_version1.0_#00000000/", "__attach_version1.0_#00000001/", "__recip_version1.0_#00000000/"
	value := func(id, kind int) string { return fmt.Sprintf("__substg1.0_%04X%04X", id, kind) }
	embedded := inner + value(pidTagAttachDataBinary, mapiObject) + "/"
	return makeMSG(map[string]string{
		msgFixedStream: mapiBytes(
			[32]byte{},
			pidTagMessageCodepage<<16|mapiInt32,
			0,
			1250,
			0,
			pidTagClientSubmitTime<<16|mapiTime,
			0,
			uint64(133_541_010_000_000_000),
		),
		value(pidTagSubject, mapiString):             "M\xB3yn",
		value(pidTagSenderName, mapiUnicode):         mapiWide("Mill"),
		value(pidTagSenderEmailAddress, mapiUnicode): mapiWide("/O=MILL/CN=OFFICE"),
		value(pidTagSenderSMTPAddress, mapiUnicode):  mapiWide("mill@example.com"),
		value(pidTagRtfCompressed, mapiBinary):       packRTF(`{\rtf1\ansi The rye is in.\par}`),

		copyTo + msgFixedStream: mapiBytes(
			[8]byte{},
			pidTagRecipientType<<16|mapiInt32,
			0,
			2,
			0,
		),
		copyTo + value(pidTagEmailAddress, mapiUnicode):     mapiWide("farm@example.com"),
		file + value(pidTagAttachLongFilename, mapiUnicode): mapiWide("note.html"),
		file + value(pidTagAttachDataBinary, mapiBinary):    "<h1>Sacks</h1>",
		inner + value(pidTagDisplayName, mapiString):        "Order",
		embedded + msgFixedStream:                           mapiBytes([24]byte{}),
		embedded + value(pidTagHTML, mapiBinary):            "<p>Three, <b>please</b>.",
	})
}

func TestAMessageOfOutlookGivesItsText_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.msg", "", sampleMSG())
	parsetest.WantOutline(t, p, `
h1 Młyn
p From: Mill <mill@example.com>⏎Cc: farm@example.com⏎Date: 2024-03-05 08:30 +00:00
p The rye is in.
h2 note.html
h3 Sacks
h2 Order
p Three, please.`)
	wantMailWarnings(t, p)
	if p.MediaType != core.TypeMSG || p.Title != "Młyn" {
		t.Errorf("%q %q", p.MediaType, p.Title)
	}
}

func TestADamagedOutlookBodyCausesAWarning_K4(t *testing.T) {
	packed := packRTF(`{\rtf1\ansi The rye is in.\par}`)
	wantMailWarnings(
		t,
		parsetest.MustParse(
			t,
			"a.msg",
			"",
			makeMSG(map[string]string{msgFixedStream: "0", "__substg1.0_10090102": packed[:24]}),
		),
		"body",
	)
}

func sampleTNEF() []byte {
	attribute := func(id int, value string) string { return mapiBytes(uint8(1), id, len(value), value, uint16(0)) }
	rtf := packRTF(`{\rtf1\ansi The rye is in.\par}`)
	return []byte(
		"\x78\x9F\x3E\x22\x00\x00" + attribute(
			tnefProperties,
			mapiBytes(1, pidTagRtfCompressed<<16|mapiBinary, 1, len(rtf), mapiPadded(rtf, 4)),
		) +
			attribute(
				tnefAttachStart,
				"",
			) + attribute(
			tnefAttachTitle,
			"note.txt\x00",
		) + attribute(
			tnefAttachData,
			"Sacks",
		),
	)
}

func TestWinmailGivesItsBodyAndAttachments_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "winmail.dat", "", sampleTNEF()),
		"p The rye is in.\nh2 note.txt\np Sacks")
	p := parsetest.MustParse(
		t,
		"a.eml",
		"",
		[]byte(mailTop+mailAttached("winmail.dat", "application/ms-tnef", string(sampleTNEF()))),
	)
	parsetest.WantOutline(t, p, mailTopText+"h2 winmail.dat\np The rye is in.\nh4 note.txt\np Sacks")
}

func FuzzMSG(f *testing.F) {
	f.Add(sampleMSG())
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, "a.msg", data) })
}
