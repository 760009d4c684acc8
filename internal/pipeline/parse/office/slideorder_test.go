package office

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

type placedText struct {
	x, y, width, height int
	text                string
}

// slideInEachFormat returns presentations with one slide, by their file names.
func slideInEachFormat(t *testing.T, isHidden bool, boxes ...placedText) map[string][]byte {
	var pptx, odp, ppt string
	for _, b := range boxes {
		pptx += fmt.Sprintf(`<sp><spPr><xfrm><off x="%d" y="%d"/><ext cx="%d" cy="%d"/></xfrm></spPr>
			<txBody>%s</txBody></sp>`, b.x, b.y, b.width, b.height, pptxLine("", b.text))
		odp += fmt.Sprintf(`<draw:frame svg:x="%dpt" svg:y="%dpt" svg:width="%dpt" svg:height="%dpt">
			<draw:text-box><text:p>%s</text:p></draw:text-box></draw:frame>`, b.x, b.y, b.width, b.height, b.text)
		anchor := pptAtom(artClientAnchor, 0, le16s(b.y, b.x, b.x+b.width, b.y+b.height))
		ppt += pptShapeOf(pptWords(pptOther, b.text), anchor)
	}

	visibility, flags := "visible", 1
	if isHidden {
		visibility, flags = "hidden", 5
	}
	style := `<style:style style:name="s" style:family="drawing-page">
		<style:drawing-page-properties presentation:visibility="` + visibility + `"/></style:style>`
	slideList := pptBox(rtSlideListWithText, 0, pptAtom(rtSlidePersistAtom, 0, le32s(2, 0, 0, 256, 0)))
	drawing := pptBox(rtDrawing, 0, pptBox(artDgContainer, 0, pptBox(artSpgrContainer, 0, ppt)))
	stream, _ := pptSave("", 0, 0, map[int]string{
		1: pptBox(rtDocument, 0, slideList),
		2: pptBox(rtSlide, 0, pptAtom(rtSlideShowSlideInfoAtom, 0, le16s(0, 0, 0, 0, 0, flags, 0, 0)), drawing),
	})
	slide := fmt.Sprintf(`<sld show="%t"><cSld><spTree>%s</spTree></cSld></sld>`, !isHidden, pptx)

	return map[string][]byte{
		"a.odp": odfWith(t, "presentation", style, `<draw:page draw:style-name="s">`+odp+`</draw:page>`),
		"a.ppt": makePPT(stream),
		"a.pptx": parsetest.MakeZip(t,
			opcRels("_rels/.rels", "officeDocument", "show.xml"),
			opcRels("_rels/show.xml.rels", "slide", "s.xml"),
			parsetest.Entry{"show.xml", `<presentation><sldIdLst><sldId r:id="s.xml"/></sldIdLst></presentation>`},
			parsetest.Entry{"s.xml", slide},
		),
	}
}

func TestSlidesAreReadAsTheyLook_K4(t *testing.T) {
	for want, boxes := range map[string][]placedText{
		"Storage/Keep/Dry rye and oats/Discard/Damp or moldy sacks/Ask the miller": {
			{0, 400, 700, 40, "Ask the miller"},
			{0, 100, 300, 40, "Keep"},
			{400, 100, 300, 40, "Discard"},
			{0, 150, 300, 200, "Dry rye and oats"},
			{400, 150, 300, 200, "Damp or moldy sacks"},
			{0, 0, 700, 40, "Storage"},
		},
		"09:00/A tour of the mill/12:00/Lunch in the yard": {
			{0, 0, 100, 40, "09:00"},
			{0, 100, 100, 40, "12:00"},
			{150, 0, 500, 40, "A tour of the mill"},
			{150, 100, 500, 40, "Lunch in the yard"},
		},
		"1/Clean/2/Grind/3/Sift/4/Pack": {
			{0, 0, 30, 40, "1"},
			{0, 100, 30, 40, "2"},
			{400, 0, 30, 40, "3"},
			{400, 100, 30, 40, "4"},
			{40, 0, 300, 40, "Clean"},
			{40, 100, 300, 40, "Grind"},
			{440, 0, 300, 40, "Sift"},
			{440, 100, 300, 40, "Pack"},
		},
		"Behind/In front": {{20, 20, 300, 200, "Behind"}, {0, 0, 300, 200, "In front"}},
		"ימין/שמאל":       {{0, 0, 300, 40, "שמאל"}, {400, 0, 300, 40, "ימין"}},
	} {
		for name, file := range slideInEachFormat(t, false, boxes...) {
			doc := parsetest.MustParse(t, name, "", file)
			if got := strings.ReplaceAll(doc.Text, "\n\n", "/"); got != want || len(doc.Warnings) > 0 {
				t.Errorf("%s, with the warnings %q:\n got %s\nwant %s", name, doc.Warnings, got, want)
			}
		}
	}
}
