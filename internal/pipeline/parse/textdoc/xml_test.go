package textdoc

import (
	"errors"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// wantTextError fails the test unless src is rejected with the given reason, and a message that contains says.
func wantTextError(t *testing.T, name, src, reason, says string) {
	t.Helper()
	_, err := parsetest.Parser.Parse(t.Context(), core.FromBytes(name, "", []byte(src)))
	if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != reason || !strings.Contains(e.Message, says) {
		t.Errorf("%.60q: got %v, want %s with %q", src, err, reason, says)
	}
}

func TestXMLDeclarationIsHonouredOnce_K4(t *testing.T) {
	for _, c := range [][2]string{{"windows-1252", "ISO-8859-1"}, {"utf-8", "ISO-8859-1"}, {"utf-16le", "UTF-16"}, {"windows-1252", "UTF-16"}, {"ibm850", "cp850"}} {
		src := "\n<?xml version='1.1' encoding = '" + c[1] + "'?><p>Die Mühle öffnet früh.</p>"
		parsetest.WantOutline(t, parsetest.MustParse(t, "a.xml", "", parsetest.InCharset(t, c[0], src)),
			"p Die Mühle öffnet früh.")
	}
}

func TestXMLGivesItsAttributesAndEntities_K4(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.xml",
		"",
		[]byte(
			`<!DOCTYPE stock [<!ENTITY mill "Old Mill"><!ENTITY far SYSTEM "far.txt">]><stock xmlns="urn:x" version="2">
		<sack grain="rye" tons="9"/><price currency="EUR">12</price><p><b>Fresh</b> from the &mill;, H<sub>2</sub>O &far;</p>
		<photo>`+strings.Repeat("aB3+", 100)+`</photo></stock>`,
		),
	)
	parsetest.WantOutline(t, p,
		"p sack (grain: rye; tons: 9)\np 12 (currency: EUR)\np Fresh from the Old Mill, H2O &far;")
	if len(p.Warnings) != 1 {
		t.Errorf("warnings %q", p.Warnings)
	}
	parsetest.WantOutline(
		t,
		parsetest.MustParse(
			t,
			"a.svg",
			"",
			[]byte(`<svg width="9"><style>a{}</style><path d="M0 0"/><text x="1">Rye</text></svg>`),
		),
		"p Rye",
	)
	wantTextError(t, "a.xml", "<?xml\nversion='1.0'?>\n<a><b></a>", core.ReasonMalformed, "line 3")
	wantTextError(
		t,
		"a.xml",
		`<!DOCTYPE a [<!ENTITY x "`+strings.Repeat("x", 9000)+`">]><a>`+strings.Repeat("&x;", 9000)+"</a>",
		core.ReasonTextTooLarge,
		"",
	)
}

const sampleOPML = `<opml version="2.0"><head><title>Harvest</title><expansionState>1,2</expansionState></head><body>
<outline text="Cut &lt;b&gt;rye&lt;/b&gt;" _note="Before the rain."><outline text="Oil & sharpen" due="May"/></outline>
<outline text="News" title="News" type="rss" xmlUrl="https://example.org/feed"/></body></opml>`

func TestOPMLOutlineIsAList_K4(t *testing.T) {
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.opml", "", []byte(sampleOPML)),
		"h1 Harvest\nli Cut rye\np Before the rain.\nli Oil & sharpen; due: May\nli News; https://example.org/feed")
}

const sampleWordML = `<w:wordDocument xmlns:w="http://schemas.microsoft.com/office/word/2003/wordml" xmlns:wx="wx" xmlns:o="o">
<o:DocumentProperties><o:Title>Milling</o:Title></o:DocumentProperties>
<w:styles><w:style w:styleId="H"><w:name w:val="heading 1"/></w:style></w:styles><w:body><wx:sect>
<w:p><w:pPr><w:pStyle w:val="H"/></w:pPr><w:r><w:t>Stones</w:t></w:r></w:p>
<w:p><w:pPr><w:listPr><w:ilfo w:val="1"/><wx:t wx:val="2."/></w:listPr></w:pPr><w:r><w:t>Dr</w:t></w:r><w:r><w:t>ess</w:t>
<w:footnote><w:p><w:r><w:t>Yearly.</w:t></w:r></w:p></w:footnote><w:pict><w:binData>R0lGODlh</w:binData></w:pict></w:r></w:p></wx:sect></w:body></w:wordDocument>`

const sampleFlatOPC = `<pkg:package xmlns:pkg="http://schemas.microsoft.com/office/2006/xmlPackage">
<pkg:part pkg:name="/word/document.xml"><pkg:xmlData><w:document xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main">
<w:body><w:p><w:r><w:t>Dr</w:t></w:r><w:r><w:t>ess</w:t></w:r></w:p></w:body></w:document></pkg:xmlData></pkg:part>
<pkg:part pkg:name="/word/media/a.gif"><pkg:binaryData>R0lGODlh</pkg:binaryData></pkg:part></pkg:package>`

func TestWordXMLIsReadAsADocument_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.xml", "", []byte(sampleWordML))
	parsetest.WantOutline(t, p, "h1 Stones\nli 2. Dress\np Yearly.")
	if p.Title != "Milling" {
		t.Errorf("title %q", p.Title)
	}
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.xml", "", []byte(sampleFlatOPC)), "p Dress")
}

const (
	sampleRSS = `<rss xmlns:content="c"><channel><title>Mill news</title><description>Of flour & more</description><ttl>60</ttl><image><title>Logo</title></image>
<item><title>Rye &amp;amp; oats</title><guid>7</guid><pubDate>Mon, 04 May 2026</pubDate><description>It is in […]</description>
<content:encoded><![CDATA[<p>It is <b>in</b> at last.</p><h1>Prices</h1><ul><li>Rye</li></ul>]]></content:encoded></item></channel></rss>`
	sampleAtom = `<feed xmlns="http://www.w3.org/2005/Atom"><title>Mill news</title><entry><title>a &lt;b&gt; c</title><link href="https://example.org/1"/>
<author><name>Bo</name><uri>x</uri></author><summary>Short.</summary><content type="xhtml"><div><p>1 &lt; 2</p><p>Next</p></div></content></entry></feed>`
	sampleRDF = `<rdf:RDF xmlns:rdf="r" xmlns="http://purl.org/rss/1.0/"><channel><title>Mill news</title><items><rdf:Seq><rdf:li/></rdf:Seq></items></channel>
<item><title>Rye</title><description>It is in.</description></item></rdf:RDF>`
	sampleJSONFeed = `{"version":"https://jsonfeed.org/version/1.1","title":"Mill news","items":[{"id":1,"title":"Rye","content_html":"<p>It is in.</p>","tags":["grain"]}]}`
)

func TestFeedsGiveTitlesAsHeadingsAndTheirContent_K4(t *testing.T) {
	for _, c := range [][3]string{
		{"a.rss", sampleRSS, "p Of flour & more\nh2 Rye & oats\np It is in at last.\nh3 Prices\nli Rye\np Date: Mon, 04 May 2026"},
		{"a.atom", sampleAtom, "h2 a <b> c\np Short.\np 1 < 2\np Next\np Author: Bo; Link: https://example.org/1"},
		{"a.xml", sampleRDF, "h2 Rye\np It is in."},
		{"a.json", sampleJSONFeed, "h2 Rye\np It is in.\np Tags: grain"},
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, c[0], "", []byte(c[1])), "h1 Mill news\n"+c[2])
	}
	parsetest.WantOutline(
		t,
		parsetest.MustParse(t, "a.xml", "", []byte("<feed><animal>hen</animal><grain>oats</grain></feed>")),
		"p hen\np oats",
	)
}

func TestFeedEntryIsReadWholeAndNotAsAPage_K4(t *testing.T) {
	content := `Out <a href="x">now</a>:<div class="comment sidebar">aside</div><div>` + strings.Repeat(
		"<p>The grain is cut between the stones, and sifted, by hand.</p>",
		12,
	) + "</div>"
	p := parsetest.MustParse(
		t,
		"a.rss",
		"",
		[]byte("<rss><channel><item><description><![CDATA["+content+"]]></description></item></channel></rss>"),
	)
	if !strings.Contains(p.Text, "Out now") || !strings.Contains(p.Text, "aside") {
		t.Errorf("text %.100q", p.Text)
	}
}

// fuzzTextFormat fuzzes the parser of a name from its seeds.
func fuzzTextFormat(f *testing.F, name string, seeds ...string) {
	for _, s := range seeds {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, name, data) })
}

func FuzzFeed(f *testing.F)    { fuzzTextFormat(f, "a.xml", sampleRSS, sampleAtom, sampleRDF, sampleOPML) }
func FuzzWordXML(f *testing.F) { fuzzTextFormat(f, "a.xml", sampleWordML, sampleFlatOPC) }
