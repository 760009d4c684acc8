package office

import (
	"errors"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const odfNamespaces = ` xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0" xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0"
	xmlns:draw="urn:oasis:names:tc:opendocument:xmlns:drawing:1.0"`

func odfContent(kind, styles, body string) string {
	return `<office:automatic-styles>` + styles + `</office:automatic-styles><office:body><office:` + kind + `>` + body + `</office:` + kind + `></office:body>`
}

func odfWith(t testing.TB, kind, styles, body string, more ...parsetest.Entry) []byte {
	return parsetest.MakeZip(t, append([]parsetest.Entry{
		{"mimetype", "application/vnd.oasis.opendocument." + kind},
		{
			"content.xml",
			`<office:document-content` + odfNamespaces + `>` + odfContent(
				kind,
				styles,
				body,
			) + `</office:document-content>`,
		},
	}, more...)...)
}

const (
	odtSampleStyles = `<text:outline-style><text:outline-level-style text:level="1" style:num-format="1"/>
		<text:outline-level-style text:level="2" style:num-format="1" text:display-levels="2"/></text:outline-style>
		<text:list-style style:name="L"><text:list-level-style-number text:level="1" style:num-format="1" style:num-suffix="."/>
		<text:list-level-style-number text:level="2" style:num-format="a" style:num-suffix=")"/></text:list-style>
		<style:style style:name="Off" style:family="text"><style:text-properties text:display="none"/></style:style>`
	odtSampleBody = `<text:tracked-changes><text:changed-region><text:deletion><text:p>gone</text:p></text:deletion></text:changed-region></text:tracked-changes>
		<text:h text:outline-level="1">Mühle</text:h><text:h text:outline-level="2">Steps</text:h>
		<text:list xml:id="a" text:style-name="L"><text:list-item><text:p>Press</text:p><text:list><text:list-item><text:p>hard</text:p></text:list-item></text:list>
		</text:list-item></text:list>
		<text:p>Keep
		<text:span>it</text:span><text:s text:c="2"/>dry<text:span text:style-name="Off">not</text:span><text:note><text:note-citation>1</text:note-citation>
		<text:note-body><text:p>Below 14 %.</text:p></text:note-body></text:note><office:annotation><dc:creator>Desk</dc:creator><dc:date>2024</dc:date>
		<text:p>Sure?</text:p></office:annotation><draw:frame><draw:text-box><text:p>Boxed</text:p></draw:text-box></draw:frame>.</text:p>
		<text:list text:continue-list="a" text:style-name="L"><text:list-item><text:p>Wait</text:p></text:list-item>
		<text:list-item text:start-value="7"><text:p>Go</text:p></text:list-item></text:list>
		<table:table><table:table-header-rows><table:table-row><table:table-cell><text:p>Who</text:p></table:table-cell><table:table-cell><text:p>Early</text:p></table:table-cell>
		<table:table-cell><text:p>Late</text:p></table:table-cell></table:table-row></table:table-header-rows><table:table-row>
		<table:table-cell table:number-rows-spanned="2"><text:p>Ann</text:p></table:table-cell><table:table-cell table:number-columns-spanned="2"><text:p>desk</text:p></table:table-cell>
		<table:covered-table-cell/></table:table-row><table:table-row><table:covered-table-cell/><table:table-cell/><table:table-cell><text:p>gate</text:p></table:table-cell>
		</table:table-row></table:table>`
	odtSampleOutline = `
h1 1 Mühle
h2 1.1 Steps
li 1. Press
li a) hard
p Keep it  dry[1].
p Boxed
li 2. Wait
li 7. Go
table Who: Ann; Early: desk; Late: desk⏎Who: Ann; Late: gate
p [1] Below 14 %.
p Comment (Desk): Sure?`
)

func TestODTKeepsHeadingsNumbersTablesAndNotes_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.odt", "", odfWith(
		t,
		"text",
		odtSampleStyles,
		odtSampleBody,
		parsetest.Entry{
			"meta.xml",
			`<m><office:meta><dc:title>Rules</dc:title><meta:initial-creator>Desk</meta:initial-creator></office:meta></m>`,
		},
		parsetest.Entry{
			"styles.xml",
			`<s><office:master-styles><style:master-page><style:footer><text:p>Internal</text:p></style:footer></style:master-page></office:master-styles></s>`,
		},
	))
	parsetest.WantOutline(t, p, odtSampleOutline+"\np Internal")
	wantOfficeWarnings(t, p, "tracked changes", "hidden text")
	if p.MediaType != core.TypeODT || p.Title != "Rules" || p.Metadata["author"] != "Desk" {
		t.Error(p.MediaType, p.Title, p.Metadata)
	}
}

func TestFlatODFIsReadLikeAPackedOne_K4(t *testing.T) {
	flat := `<?xml version="1.0" encoding="ISO-8859-1"?><office:document` + odfNamespaces + `>` + odfContent(
		"text",
		odtSampleStyles,
		odtSampleBody,
	) + `</office:document>`
	parsetest.WantOutline(
		t,
		parsetest.MustParse(t, "a.fodt", "", []byte(strings.ReplaceAll(flat, "ü", "\xFC"))),
		odtSampleOutline,
	)
}

func TestODFFormulaStaysInItsSentence_K4(t *testing.T) {
	parsetest.WantOutline(
		t,
		parsetest.MustParse(t, "a.odt", "", odfWith(
			t,
			"text",
			"",
			`<text:p>Take <draw:frame><draw:object xlink:href="./Object 1"/></draw:frame> of it.</text:p>`,
			parsetest.Entry{
				"Object 1/content.xml",
				`<math><semantics><mfrac><mn>1</mn><mi>n</mi></mfrac><annotation>1 over n</annotation></semantics></math>`,
			},
		)),
		"p Take 1/n of it.",
	)
}

func TestODTShowsWhatIsTickedInAForm_K4(t *testing.T) {
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"a.odt",
			"",
			odfWith(t, "text", "", `<text:p><field:fieldmark field:type="vnd.oasis.opendocument.field.FORMCHECKBOX">
		<field:param field:name="Checkbox_Checked" field:value="true"/></field:fieldmark> agreed</text:p>`),
		),
		"p ☒ agreed",
	)
}

func odsCell(attrs, shown string) string {
	return `<table:table-cell ` + attrs + `><text:p>` + shown + `</text:p></table:table-cell>`
}

func odsSample() string {
	const edge = `<table:table-cell table:number-columns-repeated="16000"/></table:table-row>`
	return `<table:table table:name="Stock"><table:table-row>` + odsCell(
		"",
		"Code",
	) + odsCell(
		"",
		"Day",
	) + odsCell(
		"",
		"Share",
	) + odsCell(
		"",
		"Zip",
	) + edge +
		`<table:table-row table:number-rows-repeated="2">` + odsCell(
		`office:value-type="float" office:value="4006381333931"`,
		"4.01E+12",
	) +
		odsCell(
			`office:value-type="date" office:date-value="2024-03-04"`,
			"04/03/24",
		) + `<table:table-cell/>` +
		odsCell(
			`office:value-type="float" office:value="1067"`,
			"01067",
		) + edge +
		`<table:table-row table:number-rows-repeated="1000000">` + edge +
		`<table:table-row><table:table-cell table:number-columns-repeated="2"/><table:table-cell office:value-type="percentage" office:value="0.07">
		<office:annotation><text:p>Guessed</text:p></office:annotation></table:table-cell>` + edge + `</table:table>
		<table:table table:name="Old" table:style-name="off"><table:table-row>` + odsCell(
		"",
		"x",
	) + `</table:table-row></table:table>`
}

func TestODSKeepsDigitsDatesAndColumns_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.ods", "", odfWith(
		t,
		"spreadsheet",
		`<style:style style:name="off" style:family="table"><style:table-properties table:display="false"/></style:style>`,
		odsSample(),
	))
	const row = "Code: 4006381333931; Day: 2024-03-04; Zip: 01067⏎"
	parsetest.WantOutline(t, p, "h1@1 Stock\ntable@1 "+row+row+"Share: 7%\np@1 Comment on C1000004: Guessed")
	wantOfficeWarnings(t, p, `hidden sheet "Old"`)
}

func TestODSRepeatsStayCheap_K4(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.ods",
		"",
		odfWith(
			t,
			"spreadsheet",
			"",
			`<table:table table:name="S"><table:table-row table:number-rows-repeated="999999999">`+
				odsCell(`table:number-columns-repeated="999999999"`, "x")+`</table:table-row></table:table>`,
		),
	)
	parsetest.WantOutline(t, p, "h1@1 S\ntable@1 x")
	wantOfficeWarnings(t, p, "repeat")
}

const odpSample = `<presentation:footer-decl presentation:name="f">Internal</presentation:footer-decl>
	<draw:page presentation:use-footer-name="f"><draw:frame presentation:class="outline"><draw:text-box><text:list><text:list-item><text:p>at eight</text:p></text:list-item></text:list>
	</draw:text-box></draw:frame><draw:frame presentation:class="title"><draw:text-box><text:p>Doors</text:p></draw:text-box></draw:frame>
	<presentation:notes><draw:frame presentation:class="notes"><draw:text-box><text:p>Say hello.</text:p></draw:text-box></draw:frame></presentation:notes></draw:page>
	<draw:page presentation:use-footer-name="f"><draw:g><draw:custom-shape><text:p>Canteen</text:p></draw:custom-shape></draw:g></draw:page>`

func TestODPAndDrawingsHaveAPageForEachSlide_K4(t *testing.T) {
	for kind, mediaType := range map[string]string{"presentation": core.TypeODP, "drawing": typeODG} {
		p := parsetest.MustParse(t, "a", "", odfWith(t, kind, "", odpSample))
		parsetest.WantOutline(t, p, "h1@1 Doors\nli@1 at eight\np@1 Say hello.\np@1 Internal\np@2 Canteen")
		if p.MediaType != mediaType || p.Title != "Doors" {
			t.Error(p.MediaType, p.Title)
		}
	}
}

func TestODFThatCannotBeReadSaysWhy_K4(t *testing.T) {
	for reason, data := range map[string][]byte{
		core.ReasonEncrypted:   odfWith(t, "text", "", "\x8F<", parsetest.Entry{"META-INF/manifest.xml", `<m><file-entry><encryption-data/></file-entry></m>`}),
		core.ReasonMalformed:   odfWith(t, "text", "", "<text:p>"),
		core.ReasonUnsupported: odfWith(t, "database", "", ""),
		core.ReasonTooDeep:     odfWith(t, "text", "", strings.Repeat("<text:list><text:list-item>", 200)),
	} {
		_, err := parsetest.Parser.Parse(t.Context(), core.FromBytes("a.odt", "", data))
		if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != reason {
			t.Errorf("%v, want %s", err, reason)
		}
	}
}

func FuzzODF(f *testing.F) {
	f.Add("text", odtSampleStyles, odtSampleBody)
	f.Add("spreadsheet", "", odsSample())
	f.Add("presentation", "", odpSample)
	f.Fuzz(func(t *testing.T, kind, styles, body string) {
		parsetest.WantResultOrClearError(t, "a.odt", odfWith(t, kind, styles, body))
	})
}
