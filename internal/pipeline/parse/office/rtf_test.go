package office

import (
	"runtime"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const rtfHead = `{\rtf1\ansi\ansicpg1252\deff0{\fonttbl{\f0\fcharset0 Arial;}{\f1\fcharset204{\*\panose 02}Arial;}{\f2\fcharset2 Symbol;}` +
	`{\f3\fcharset128 Mincho;}{\f4 Arial CE;}{\f5\fcharset2 Wingdings;}}{\colortbl;\red0\green0\blue0;}` +
	`{\stylesheet{Normal;}{\s1\sbasedon0 heading 1;}{\s2\outlinelevel1 Part;}{\s3\sbasedon2 Small part;}{\*\cs10 Font;}}`

func rtfCases() map[string][2]string {
	return map[string][2]string{
		"headings": {
			`\pard\s1{\listtext 1.\tab}Mill\par\pard\s3 Stones\par\pard Text`,
			"h1 1. Mill\nh2 Stones\np Text",
		},
		"charsets": {
			`K\'e4se {\f1 \'ec\'f3\'ea\'e0} {\f3 \'93\'8c\'8b\'9e\'95\\} {\f4 \'b3\'b9ka} 5 {\f2 m}g {\f5\'fc}\par`,
			"p Käse мука 東京表 łąka 5 μg ✓",
		},
		"unicode": {
			`\u8364?5 {\uc2\u26481\'93\'8c}\uc0\u-10179\u-8704 x{\upr{?}{\*\ud{\u955}}} mill\-stone\par`,
			"p €5 東😀xλ millstone",
		},
		"utf-8": {"Mühle\\par", "p Mühle"},
		"lists": {
			`{\*\listtable{\list{\listlevel\levelnfc0\levelstartat3{\leveltext\'02\'00.;}}{\listlevel\levelnfc4\levelstartat1{\leveltext\'03\'00\'01);}}\listid7}}` +
				`{\*\listoverridetable{\listoverride\listid7\ls1}}\pard\ls1 Fill\par\ilvl1 Wait\par\pard{\pntext\f2\'b7\tab}Rye\par`,
			"li 3. Fill\nli 3a) Wait\nli Rye",
		},
		"fields": {
			`See {\field{\*\fldinst HYPERLINK "x"}{\fldrslt the list}} {\field{\*\fldinst SYMBOL 97 \\f "Symbol"}{\fldrslt}} ` +
				`{\field{\*\fldinst FORMCHECKBOX{\*\formfield{\ffres1}}}{\fldrslt}} {\field{\*\fldinst FORMDROPDOWN{\*\formfield{\ffres1{\*\ffl oats}{\*\ffl rye}}}}}\par`,
			"p See the list α ☒ rye",
		},
		"changes": {`Costs {\deleted 10\par}{\revised 12} euros\par`, "p Costs 12 euros"},
		"stories": {`{\header Mill Ltd\par}{\headerf Mill Ltd\par}Dry{\chftn{\footnote{\chftn} Below 14 %.}} it` +
			`{\shp{\*\shpinst{\sp{\sn a}{\sv 1}}{\shptxt Boxed\par}}{\shprslt Boxed\par}} well.\par`, "p Dry[1] it well.\np Boxed\np [1] Below 14 %.\np Mill Ltd"},
		"table": {`\trowd\trhdr\cellx1000\cellx2000\cellx3000\intbl Kind\cell Bin\cell Tons\cell\row` +
			`\trowd\clvmgf\cellx1000\cellx2010\cellx3000\intbl rye\cell\cell 4\cell\row` +
			`\trowd\clvmrg\cellx1000\cellx2000\cellx3000\intbl\cell\itap2 B\nestcell 2\nestcell{\*\nesttableprops\trowd\cellx5\cellx9\nestrow}{\nonesttables\par}\itap1\cell 5\cell\row` +
			`\trowd\cellx2000\cellx3000\intbl all\cell 9\cell\row\pard End\par`,
			"table Kind: rye; Tons: 4⏎Kind: rye; Bin: B | 2; Tons: 5⏎Kind: all; Bin: all; Tons: 9\np End"},
		"bold header": {
			`\intbl{\b rye\cell oats\cell}\row\intbl dry\cell wet\cell\row`,
			"table rye | oats⏎dry | wet",
		},
		"frame":          {`\intbl\s1 Mill\par\pard\intbl Text\cell\row`, "h1 Mill\np Text"},
		"binary":         {`a{\pict\bin4 }}{\}b\par`, "p ab"},
		"brace too many": {`One\par}\pard Two\par`, "p One\np Two"},
	}
}

func TestRTFGivesItsText_K4(t *testing.T) {
	for name, c := range rtfCases() {
		t.Run(name, func(t *testing.T) {
			out := parsetest.MustParse(t, "a.rtf", "", []byte(rtfHead+c[0]+"}"))
			if parsetest.WantOutline(t, out, c[1]); len(out.Warnings) > 0 && name != "changes" {
				t.Errorf("warnings %q", out.Warnings)
			}
		})
	}
}

func TestRTFReportsTitleAndAuthor_K4(t *testing.T) {
	out := parsetest.MustParse(
		t,
		"a.doc",
		"",
		[]byte(rtfHead+`{\info{\title M\'fchle}{\author Sales}{\operator x}{\creatim\yr2020\mo3\dy4}}Text}`),
	)
	if out.Text != "Text" || out.Title != "Mühle" || out.Metadata["author"] != "Sales" ||
		out.Metadata["created"] != "2020-03-04T00:00:00" {
		t.Errorf("%+v", out)
	}
}

func TestRTFSaysWhatItLeavesOut_K4(t *testing.T) {
	for source, want := range map[string]string{
		`{\rtf1 a{\v secret}}`:                       "hidden",
		`{\rtf1 a{\object{\*\objdata 01}{\result}}}`: "embedded object",
		`{\rtf1 {\pict 00}}`:                         "only images",
		`{\rtf1 a{\b cut`:                            "truncated",
		`{\rtf1 \'ec\'f3\'ea\'e0}`:                   "no code page",
		`{\rtf1\ansicpg1361 \'88\'61}`:               "code page 1361",
	} {
		if out := parsetest.MustParse(t, "a.rtf", "", []byte(source)); !strings.Contains(strings.Join(out.Warnings,
			" "), want) {
			t.Errorf("%s: warnings %q, want %q", source, out.Warnings, want)
		}
	}
}

func TestRTFGivesWhatOutlookWrapped_K4(t *testing.T) {
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"",
			core.TypeRTF,
			[]byte(
				`{\rtf1\ansi\ansicpg1251\fromhtml1{\fonttbl{\f0 Arial;}}{\*\htmltag19 <html>}{\*\htmltag <style>p \{x\}</style>}`+
					`{\*\htmltag <h1>}\htmlrtf{\b\htmlrtf0 \'cc\'f3\'ea\'e0\htmlrtf\par}\htmlrtf0{\*\htmltag </h1>}{\*\mhtmltag <p>twice}{\*\htmltag <p>}1 {\*\htmltag &lt;}\htmlrtf <\htmlrtf0  2}`,
			),
		),
		"h1 Мука\np 1 < 2",
	)
	parsetest.WantOutline(
		t,
		parsetest.MustParse(t, "", core.TypeRTF, []byte(`{\rtf1\ansi\fromtext One\par two\par\par Three}`)),
		"p One⏎two\np Three",
	)
}

func TestRTFPicturesCostNoMemory_K4(t *testing.T) {
	in := core.FromBytes("a.rtf", "", []byte(`{\rtf1 a{\pict `+strings.Repeat("0f", 8<<20)+`}b}`))
	in.Limits.WholeBytes = 1 << 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	out, err := parsetest.Parser.Parse(t.Context(), in)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err != nil || out.Text != "ab" || used > 4<<20 {
		t.Errorf("%v, %v, %d bytes", out, err, used)
	}
}

func TestRTFKeepsTheLimits_K4(t *testing.T) {
	for piece, reason := range map[string]string{"{": core.ReasonTooDeep, `\itap999 a\par`: core.ReasonTooDeep, "words ": core.ReasonTextTooLarge, `\cell`: core.ReasonTextTooLarge} {
		in := core.FromBytes("a.rtf", "", []byte(`{\rtf1 `+strings.Repeat(piece, 1000)))
		in.Limits.TextBytes = 2000
		parsetest.WantReason(t, in, reason)
	}
}

func FuzzRTF(f *testing.F) {
	for _, c := range rtfCases() {
		f.Add(rtfHead[len(`{\rtf1`):] + c[0])
	}
	f.Add(`\fromhtml1{\*\htmltag <p>}a}`)
	f.Fuzz(func(t *testing.T, body string) { parsetest.WantResultOrClearError(t, "a.rtf", []byte(`{\rtf1`+body)) })
}
