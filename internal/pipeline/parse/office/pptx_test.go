package office

import (
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// pptxWith builds a presentation with one slide. Parts are related to the slide as in [docxWith].
func pptxWith(t testing.TB, shapes string, parts ...parsetest.Entry) []byte {
	entries := []parsetest.Entry{
		opcRels("_rels/.rels", "officeDocument", "show.xml"), opcRels("_rels/show.xml.rels", "slide", "s.xml"),
		{"show.xml", `<p:presentation><p:sldIdLst><p:sldId id="256" r:id="s.xml"/></p:sldIdLst></p:presentation>`},
		{"s.xml", `<p:sld><p:cSld><p:spTree>` + shapes + `</p:spTree></p:cSld></p:sld>`},
	}
	var pairs []string
	for _, p := range parts {
		pairs = append(pairs, p.Name[:len(p.Name)-len(".xml")], p.Name)
	}
	return parsetest.MakeZip(t, append(append(entries, parts...), opcRels("_rels/s.xml.rels", pairs...))...)
}

func pptxLine(props, text string) string {
	return `<a:p>` + props + `<a:r><a:t>` + text + `</a:t></a:r></a:p>`
}

func pptxShape(holder, lines string) string {
	return `<p:sp><p:nvSpPr><p:nvPr>` + holder + `</p:nvPr></p:nvSpPr><p:txBody>` + lines + `</p:txBody></p:sp>`
}

const (
	chartSampleDays = `<c:cat><c:numRef><c:numCache><c:formatCode>m/d/yy</c:formatCode><c:pt idx="0"><c:v>45292</c:v></c:pt>
		<c:pt idx="1"><c:v>45293</c:v></c:pt></c:numCache></c:numRef></c:cat>`
	chartSample = `<c:chartSpace><c:chart><c:title><c:tx><c:rich><a:p><a:r><a:t>Visitors</a:t></a:r></a:p></c:rich></c:tx></c:title><c:plotArea><c:barChart>
		<c:ser><c:tx><c:v>Guests</c:v></c:tx>` + chartSampleDays + `<c:val><c:numLit><c:pt idx="1"><c:v>8.200000000000001</c:v></c:pt></c:numLit></c:val></c:ser>
		<c:ser><c:tx><c:v>Full</c:v></c:tx>` + chartSampleDays + `<c:val><c:numLit><c:formatCode>0%</c:formatCode>
		<c:pt idx="0"><c:v>0.5</c:v></c:pt><c:pt idx="1"><c:v>1</c:v></c:pt></c:numLit></c:val></c:ser></c:barChart></c:plotArea></c:chart></c:chartSpace>`
	diagramSample = `<dgm:dataModel><dgm:ptLst><dgm:pt modelId="0" type="doc"/>
		<dgm:pt modelId="2"><dgm:t><a:p><a:r><a:t>Bake</a:t></a:r></a:p></dgm:t></dgm:pt><dgm:pt modelId="3"><dgm:t><a:p><a:r><a:t>finely</a:t></a:r></a:p></dgm:t></dgm:pt>
		<dgm:pt modelId="1"><dgm:t><a:p><a:r><a:t>Grind</a:t></a:r></a:p></dgm:t></dgm:pt></dgm:ptLst><dgm:cxnLst><dgm:cxn srcId="0" destId="2" srcOrd="1"/>
		<dgm:cxn srcId="0" destId="1" srcOrd="0"/><dgm:cxn srcId="1" destId="3"/><dgm:cxn srcId="3" destId="1"/></dgm:cxnLst></dgm:dataModel>`
	pptxGraphics = `<p:graphicFrame><c:chart r:id="chart.xml"/></p:graphicFrame><p:graphicFrame><dgm:relIds r:dm="diagramData.xml"/></p:graphicFrame>`
)

func TestChartsAndDiagramsGiveTheirText_K4(t *testing.T) {
	parts := []parsetest.Entry{{"chart.xml", chartSample}, {"diagramData.xml", diagramSample}}
	const want = "Visitors\n\n2024-01-01; Full: 50%\n2024-01-02; Guests: 8.2; Full: 100%\n\nGrind\nfinely\nBake"
	for _, data := range [][]byte{pptxWith(t, pptxGraphics, parts...), docxWith(t, "<w:p><w:r><w:drawing>"+pptxGraphics+"</w:drawing></w:r></w:p>", parts...)} {
		if p := parsetest.MustParse(t, "a", "", data); p.Text != want {
			t.Errorf("%s: %q", p.MediaType, p.Text)
		}
	}
}

func TestChartsOfOffice2016GiveTheirText_K4(t *testing.T) {
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"a.pptx",
			"",
			pptxWith(
				t,
				`<cx:chart r:id="chart.xml"/>`,
				parsetest.Entry{"chart.xml", `<cx:chartSpace><cx:chartData><cx:data id="0">
		<cx:strDim><cx:lvl><cx:pt idx="0">May</cx:pt><cx:pt idx="1">June</cx:pt></cx:lvl><cx:lvl><cx:pt idx="0">Q2</cx:pt></cx:lvl></cx:strDim>
		<cx:numDim><cx:lvl><cx:pt idx="0">3</cx:pt><cx:pt idx="1">4</cx:pt></cx:lvl></cx:numDim></cx:data></cx:chartData>
		<cx:chart><cx:series><cx:tx><cx:txData><cx:v>Tons</cx:v></cx:txData></cx:tx><cx:dataId val="0"/></cx:series></cx:chart></cx:chartSpace>`},
			),
		),
		"table@1 Q2 May; Tons: 3⏎Q2 June; Tons: 4",
	)
}

func TestPPTXKeepsTitlesNumbersAndComments_K4(t *testing.T) {
	const letter = `<a:pPr lvl="1"><a:buAutoNum type="alphaLcParenR" startAt="2"/></a:pPr>`
	shapes := pptxShape(`<p:ph idx="1"/>`,
		pptxLine("", "Press")+pptxLine(letter, "hard")+pptxLine(letter, "long")+pptxLine("", "Wait")) +
		pptxShape(`<p:ph type="title"/>`, pptxLine("", "Steps"))
	layout := pptxShape(
		`<p:ph idx="1"/>`,
		`<a:lstStyle><a:lvl1pPr><a:buAutoNum type="arabicPeriod"/></a:lvl1pPr></a:lstStyle>`+pptxLine("", "Click here"),
	) +
		pptxShape(
			"",
			pptxLine("", "Internal use"),
		) +
		`<p:grpSp><p:grpSpPr><a:xfrm><a:off x="-9"/><a:ext cx="5"/></a:xfrm></p:grpSpPr>` + pptxShape(
		"",
		pptxLine("",
			"Beside the slide"),
	) + `</p:grpSp>`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.pptx", "", pptxWith(
		t,
		shapes,
		parsetest.Entry{
			"slideLayout.xml",
			"<p:sldLayout><p:cSld><p:spTree>" + layout + "</p:spTree></p:cSld></p:sldLayout>",
		},
		parsetest.Entry{"comments.xml", `<p:cmLst><p:cm><p:text>Too short.</p:text></p:cm></p:cmLst>`},
	)), "h1@1 Steps\nli@1 1. Press\nli@1 b) hard\nli@1 c) long\nli@1 2. Wait\np@1 Internal use\np@1 Comment: Too short.")
}

func TestPPTXTablesKeepValuesUnderTheirColumns_K4(t *testing.T) {
	cell := func(attrs, text string) string {
		return `<a:tc ` + attrs + `><a:txBody>` + pptxLine("", text) + `</a:txBody></a:tc>`
	}
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"a.pptx",
			"",
			pptxWith(t, `<a:tbl><a:tblPr firstRow="1"/><a:tr>`+cell("", "Who")+cell("", "Early")+cell("", "Late")+
				`</a:tr><a:tr>`+cell(`rowSpan="2"`, "Ann")+cell(`gridSpan="2"`, "desk")+cell(`hMerge="1"`, "")+
				`</a:tr><a:tr>`+cell(`vMerge="1"`, "")+cell("", "")+cell("", "gate")+`</a:tr></a:tbl>`),
		),
		"table@1 Who | Early | Late⏎Ann | desk | desk⏎Ann | | gate",
	)
}

func TestPPTXWarnsOfADamagedChart_K4(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.pptx",
		"",
		pptxWith(
			t,
			`<c:chart r:id="chart.xml"/>`+pptxShape("", pptxLine("", "Rest")),
			parsetest.Entry{"chart.xml", "<a><b>"},
		),
	)
	parsetest.WantOutline(t, p, "p@1 Rest")
	wantOfficeWarnings(t, p, "a chart was skipped")
}

func FuzzPPTXParts(f *testing.F) {
	f.Add(pptxGraphics+pptxShape("<p:ph/>", pptxLine(`<a:pPr><a:buAutoNum/></a:pPr>`, "a")), chartSample, diagramSample)
	f.Fuzz(func(t *testing.T, shapes, chart, diagram string) {
		parsetest.WantResultOrClearError(
			t,
			"a.pptx",
			pptxWith(t, shapes, parsetest.Entry{"chart.xml", chart}, parsetest.Entry{"diagramData.xml", diagram}),
		)
	})
}
