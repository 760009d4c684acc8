package office

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestACellKeepsTheAddressOfItsLink_K4(t *testing.T) {
	const sheet = `<worksheet><sheetData>
<row><c t="str"><v>Manual</v></c></row>
<row><c t="str"><f>HYPERLINK("https://example.com/faq","FAQ")</f><v>FAQ</v></c></row>
<row><c t="str"><v>Draft</v></c></row>
<row><c t="str"><v>Shop</v></c></row>
</sheetData><hyperlinks>
<hyperlink ref="A1" id="web" location="care"/><hyperlink ref="A3" id="file"/><hyperlink ref="A4:XFD1048576" id="web"/>
</hyperlinks></worksheet>`
	const links = `<Relationships>
<Relationship Id="web" Target="https://example.com/m" TargetMode="External"/>
<Relationship Id="file" Target="file:///home/ann/draft.pdf" TargetMode="External"/>
</Relationships>`

	p := parsetest.MustParse(t, "a.xlsx", "", parsetest.MakeZip(
		t,
		parsetest.Entry{"_rels/.rels", sheetRelations("officeDocument", "xl/workbook.xml")},
		parsetest.Entry{
			"xl/workbook.xml",
			`<workbook><sheets><sheet name="Links" id="worksheet"/></sheets></workbook>`,
		},
		parsetest.Entry{"xl/_rels/workbook.xml.rels", sheetRelations("worksheet", "one.xml")},
		parsetest.Entry{"xl/one.xml", sheet},
		parsetest.Entry{"xl/_rels/one.xml.rels", links},
	))

	for _, want := range []string{
		"Manual (https://example.com/m#care)", "FAQ (https://example.com/faq)", "Shop (https://example.com/m)",
	} {
		if !strings.Contains(p.Text, want) {
			t.Errorf("there is no %q in %q", want, p.Text)
		}
	}
	if strings.Contains(p.Text, "file:") {
		t.Errorf("a local path is in %q", p.Text)
	}
}
