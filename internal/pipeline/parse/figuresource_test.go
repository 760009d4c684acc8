package parse

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/pipeline/unpack"
)

func dataURL(picture string) string {
	return "data:image/png;base64," + base64.StdEncoding.EncodeToString([]byte(picture))
}

// pictureOf looks a figure up in a source, as a request for its image does.
func pictureOf(t *testing.T, name string, source []byte, id string) string {
	t.Helper()
	j := &core.Job{Ctx: t.Context(), In: FromBytes(name, "", source), Limits: DefaultLimits(), Formats: formats(nil)}
	k, err := detect(j)
	if err != nil {
		t.Fatal(err)
	}
	data, err := figureSource(j, k, id)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// wantFigures checks the blocks of a source, and that its figures' ids lead back to the pictures.
func wantFigures(t *testing.T, name string, source []byte, outline string, pictures ...string) *pipeline.Parsed {
	t.Helper()
	doc := parsetest.MustParse(t, name, "", source)
	parsetest.WantOutline(t, doc, outline)

	var got []string
	for _, b := range doc.Blocks {
		if b.Figure != nil {
			got = append(got, pictureOf(t, name, source, b.Figure.ID))
		}
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", pictures) {
		t.Errorf("the %d figures do not have the %d expected pictures", len(got), len(pictures))
	}
	if pictureOf(t, name, source, "i00000000-1") != "" {
		t.Error("an unknown id has a picture")
	}
	return doc
}

func relationships(targets ...string) string {
	out := "<Relationships>"
	for _, target := range targets {
		out += fmt.Sprintf(`<Relationship Id="%s" Type="image" Target="/media/%[1]s"/>`, target)
	}
	return out + `<Relationship Id="web" Type="image" Target="https://example.com/a.png" TargetMode="External"/></Relationships>`
}

func TestWordPicturesBecomeFigures_K8(t *testing.T) {
	pump, silo, mill := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 301, 200), parsetest.MakePNG(t, 302, 200)
	drawing := func(id, alt string, side int) string {
		return fmt.Sprintf(
			`<w:drawing><wp:inline><wp:extent cx="%d" cy="%[1]d"/><wp:docPr descr="%s"/><a:blip r:embed="%s"/>`+
				`</wp:inline></w:drawing>`,
			side*9525,
			alt,
			id,
		)
	}
	picture := func(id, alt string, side int) string { return "<w:p><w:r>" + drawing(id, alt, side) + "</w:r></w:p>" }

	body := picture("silo", "", 200) + parsetest.Para("", "Prime the pump.") +
		picture("pump", "A red pump", 200) + parsetest.Para("Cap", "The pump from above") +
		strings.Repeat(picture("logo", "", 200), 3) + picture("pump", "", 16) + picture("web", "", 200) +
		picture("emf", "A wiring plan", 200) +
		`<w:tbl><w:tr><w:tc>` + parsetest.Para("", "Mill") + `</w:tc><w:tc><w:p><w:r><mc:AlternateContent><mc:Choice>` +
		drawing(
			"mill",
			"",
			200,
		) + `</mc:Choice><mc:Fallback><w:pict><v:imagedata r:id="mill"/></w:pict></mc:Fallback>` +
		`</mc:AlternateContent></w:r></w:p></w:tc></w:tr></w:tbl>`
	source := parsetest.MakeZip(
		t,
		parsetest.Entry{Name: "word/document.xml", Data: "<w:document><w:body>" + body + "</w:body></w:document>"},
		parsetest.Entry{
			Name: "word/_rels/document.xml.rels",
			Data: relationships("pump", "silo", "mill", "logo", "emf"),
		},
		parsetest.Entry{
			Name: "word/styles.xml",
			Data: `<styles><style styleId="Cap"><name val="caption"/></style></styles>`,
		},
		parsetest.Entry{Name: "media/pump", Data: pump},
		parsetest.Entry{Name: "media/silo", Data: silo},
		parsetest.Entry{Name: "media/mill", Data: mill},
		parsetest.Entry{Name: "media/logo", Data: parsetest.MakePNG(t, 200, 200)},
		parsetest.Entry{Name: "media/emf", Data: "\x01\x00\x00\x00 EMF"},
	)

	doc := wantFigures(t, "a.docx", source, `
figure [Figure]
p Prime the pump.
figure A red pump⏎⏎The pump from above
p A wiring plan
p Mill
figure [Figure]`, silo, pump, mill)
	if len(doc.Warnings) != 1 || !strings.Contains(doc.Warnings[0], "1 of the pictures cannot be shown") {
		t.Errorf("warnings %q", doc.Warnings)
	}
}

func TestSlidePicturesBecomeFigures_K8(t *testing.T) {
	pump, slide := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 400, 300)
	picture := func(id string, width, height int) string {
		return fmt.Sprintf(
			`<pic><blipFill><blip r:embed="%s"/></blipFill><spPr><xfrm><ext cx="%d" cy="%d"/></xfrm></spPr></pic>`,
			id,
			width*9525,
			height*9525,
		)
	}
	text := func(s string) string { return "<sp><txBody><p><r><t>" + s + "</t></r></p></txBody></sp>" }

	pictures := relationships("pump", "slide", "back")
	source := parsetest.MakeZip(
		t,
		parsetest.Entry{Name: "ppt/presentation.xml", Data: `<presentation xmlns:r="r"><sldIdLst><sldId r:id="1"/>` +
			`<sldId r:id="2"/></sldIdLst><sldSz cx="9144000" cy="6858000"/></presentation>`},
		parsetest.Entry{
			Name: "ppt/_rels/presentation.xml.rels",
			Data: `<Relationships><Relationship Id="1" Target="1.xml"/>` +
				`<Relationship Id="2" Target="2.xml"/></Relationships>`,
		},
		parsetest.Entry{Name: "ppt/1.xml", Data: "<sld>" + picture("back", 960, 720) + text("Our pumps") +
			picture("pump", 300, 200) + text("Figure 1: Type A") + "</sld>"},
		parsetest.Entry{Name: "ppt/2.xml", Data: "<sld>" + picture("slide", 960, 720) + "</sld>"},
		parsetest.Entry{Name: "ppt/_rels/1.xml.rels", Data: pictures},
		parsetest.Entry{Name: "ppt/_rels/2.xml.rels", Data: pictures},
		parsetest.Entry{Name: "media/pump", Data: pump},
		parsetest.Entry{Name: "media/slide", Data: slide},
		parsetest.Entry{Name: "media/back", Data: parsetest.MakePNG(t, 401, 300)},
	)
	wantFigures(t, "a.pptx", source, "p@1 Our pumps\nfigure@1 Figure 1: Type A\nfigure@2 [Figure]", pump, slide)
}

func TestWebPagePicturesBecomeFigures_K8(t *testing.T) {
	pump, silo := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 301, 200)
	wrapped := dataURL(silo)[:40] + "\n" + strings.ReplaceAll(dataURL(silo)[40:], "=", "&#61;")
	page := `<html><body><p>Prime <img alt="A red pump" src="` + dataURL(pump) + `"> the pump.</p>` +
		`<p><img width="16" src="` + dataURL(pump) + `"><img src="https://example.com/a.png"><img src="a.png"></p>` +
		`<h2 id="silo">Silo</h2><figure><img src="` + wrapped + `"><figcaption>Our silo</figcaption></figure>`

	doc := wantFigures(
		t,
		"a.html",
		[]byte(page),
		"p Prime the pump.\nfigure A red pump\nh2 Silo\nfigure Our silo",
		pump,
		silo,
	)
	if got := doc.Anchors[doc.Blocks[2].Start]; got != "silo" {
		t.Errorf("the heading after a figure has the anchor %q", got)
	}
}

func TestCaptionsAbovePicturesStayWithTheirs_K8(t *testing.T) {
	pump, silo := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 301, 200)
	page := `<p>Fig. 1: Pump</p><img src="` + dataURL(pump) + `"><p>Fig. 2: Silo</p><img src="` + dataURL(silo) + `">`
	wantFigures(t, "a.html", []byte(page), "figure Fig. 1: Pump\nfigure Fig. 2: Silo", pump, silo)
}

func TestFiguresInARowAreBounded_K8(t *testing.T) {
	var page strings.Builder
	var pictures []string
	for i := range 10 {
		pictures = append(pictures, parsetest.MakePNG(t, 300+i, 200))
		page.WriteString(`<img src="` + dataURL(pictures[i]) + `">`)
	}

	doc := wantFigures(t, "a.html", []byte(page.String()), strings.Repeat("figure [Figure]\n", 8), pictures[:8]...)
	if len(doc.Warnings) != 1 || !strings.HasPrefix(doc.Warnings[0], "2 figures were skipped") {
		t.Errorf("warnings %q", doc.Warnings)
	}
}

func TestMarkdownPicturesBecomeFigures_K8(t *testing.T) {
	pump, silo, mill := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 301, 200), parsetest.MakePNG(t, 302, 200)
	page := "---\ntitle: Mill\n---\n# Parts\n\n![A red pump](" + dataURL(pump) + ")\n\n*Figure 1: The pump*\n\n" +
		"![][silo] <img alt=\"The mill\" src=\"" + dataURL(mill) + "\">\n\n![Elsewhere](a.png)\n\n[silo]: <" + dataURL(silo) + ">\n"

	wantFigures(t, "a.md", []byte(page), `
p title: Mill
h1 # Parts
figure A red pump⏎⏎*Figure 1: The pump*
figure [Figure]
figure The mill
p ![Elsewhere](a.png)`, pump, silo, mill)
}

func TestPagesOfAZIPArchiveHaveItsPictures_K8(t *testing.T) {
	pump, silo := parsetest.MakePNG(t, 300, 200), parsetest.MakePNG(t, 301, 200)
	const markdown = "Prime it.\n\n![](../img/pump%20(1).png)\n\n![](missing.png) ![](../img/logo.png)"
	entries := []parsetest.Entry{
		{Name: "docs/a.md", Data: markdown},
		{
			Name: "docs/b.html",
			Data: `<p>Fill it.</p><IMG alt="Silo" SRC='/img/silo.png?v=2'><img src="../img/logo.png">`,
		},
		{Name: "docs/c.md", Data: "![[silo.png|300]]\n\n![[twice.png]]"},
		{Name: "a/twice.png", Data: pump},
		{Name: "b/twice.png", Data: silo},
		{Name: "img/pump (1).png", Data: pump},
		{Name: "img/silo.png", Data: silo},
		{Name: "img/logo.png", Data: parsetest.MakePNG(t, 200, 200)},
	}
	for i := range 3 {
		entries = append(entries, parsetest.Entry{Name: fmt.Sprint(i, ".md"), Data: "![](img/logo.png)"})
	}
	zipped := parsetest.MakeZip(t, entries...)

	source := unpack.Source{Data: bytes.NewReader(zipped), Size: int64(len(zipped)), Limits: unpack.DefaultLimits()}
	archive, err := unpack.Open(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	members := map[string][]byte{}
	err = archive.Each(t.Context(), func(m unpack.Member) (err error) {
		members[m.Path], err = io.ReadAll(m.Body)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	wantFigures(t, "b.html", members["docs/b.html"], "p Fill it.\nfigure Silo", silo)
	wantFigures(t, "c.md", members["docs/c.md"], "figure ![[silo.png|300]]\np ![[twice.png]]", silo)
	doc := wantFigures(t, "a.md", members["docs/a.md"],
		"p Prime it.\nfigure ![](../img/pump%20(1).png)\np ![](missing.png) ![](../img/logo.png)", pump)
	if doc.Text != markdown {
		t.Errorf("the text is not that of the file: %q", doc.Text)
	}
	got := strings.Join(archive.Warnings(), "")
	if !strings.HasSuffix(got, `: "a/twice.png", "b/twice.png", "img/logo.png"`) {
		t.Errorf("only the logo and the ambiguous pictures are skipped, but the warnings are %q", got)
	}
}

func TestPicturesInATableAreLabeledWithTheirRows_K8(t *testing.T) {
	var docxRows, htmlRows string
	var ids, want []string
	var media []parsetest.Entry

	// More than may follow one another without text.
	for i := range core.MaxPageFigures + 2 {
		id, picture := fmt.Sprint("part", i), parsetest.MakePNG(t, 200+i, 200)
		ids = append(ids, id)
		media = append(media, parsetest.Entry{Name: "media/" + id, Data: picture})
		want = append(want, id+" in stock")

		docxRows += "<w:tr><w:tc>" + parsetest.Para(
			"",
			id,
		) + `</w:tc><w:tc><w:p><w:r><w:drawing><a:blip r:embed="` + id +
			`"/></w:drawing></w:r></w:p></w:tc><w:tc>` + parsetest.Para(
			"",
			"in stock",
		) + "</w:tc></w:tr>"
		htmlRows += fmt.Sprintf(`<tr><td>%s<td><img src="%s"><td>in stock`, id, dataURL(picture))
	}

	body := "<w:document><w:body><w:tbl>" + docxRows + "</w:tbl></w:body></w:document>"
	docx := parsetest.MakeZip(t, append(media,
		parsetest.Entry{Name: "word/document.xml", Data: body},
		parsetest.Entry{Name: "word/_rels/document.xml.rels", Data: relationships(ids...)},
	)...)

	for name, source := range map[string][]byte{"a.docx": docx, "a.html": []byte("<table>" + htmlRows + "</table>")} {
		doc := parsetest.MustParse(t, name, "", source)

		var got []string
		for _, b := range doc.Blocks {
			if b.Figure == nil {
				continue
			}
			if pictureOf(t, name, source, b.Figure.ID) != media[len(got)].Data {
				t.Errorf("%s: figure %d has another row's picture", name, len(got))
			}
			got = append(got, doc.Text[b.Start:b.End])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the figures are %q, want %q", name, got, want)
		}
	}
}
