package parse

import (
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestAFormThatIsReadAsAListSaysSo_K4(t *testing.T) {
	for rows, warns := range map[string]bool{
		"Mill,Ask for/Old mill,Ida/Street,Postcode/Brook lane,89-511/Phone,Fax number/052 334,052 336": true,
		"Wine,,Boxes/Aura,red,1/Rioja,white,4":                                                         true,
		"Wine,Boxes/Aura,1/Rioja,4/Cava,none":                                                          false,
		"Field,Value/Name,Ida Berg/Town,Oslo/Age,31/Room,12":                                           false,
	} {
		head, body, _ := strings.Cut(rows, "/")
		page := "<table><tr><th>" + strings.ReplaceAll(
			head,
			",",
			"<th>",
		) + "<tr><td>" + strings.NewReplacer(
			",",
			"<td>",
			"/",
			"<tr><td>",
		).Replace(
			body,
		)
		out, err := parsetest.Parser.Parse(t.Context(), core.FromBytes("a.html", "", []byte(page)))
		if err != nil || slices.Contains(out.Warnings, core.UnevenTable) != warns {
			t.Errorf("%s: %+v, %v", rows, out, err)
		}
	}
}
