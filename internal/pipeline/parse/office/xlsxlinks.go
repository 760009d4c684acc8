package office

import (
	"encoding/xml"
	"path"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	maxLinkBytes = 2083 // the limit in Excel
	// maxLinkedCells bounds the cells with links in a sheet, because one range can cover billions.
	maxLinkedCells = 1 << 18
)

var (
	// hyperlinkFormula matches a call of HYPERLINK with a literal address.
	hyperlinkFormula = lazyregexp.New(`^HYPERLINK\(\s*"([^"]*)"\s*[,)]`)
	// webAddress excludes links to local files, which would reveal paths and which no reader can open.
	webAddress = lazyregexp.New(`(?i)^(https?://|mailto:)[^\p{Cc}]+$`)
)

// hyperlink is a hyperlink element of a sheet.
type hyperlink struct {
	cells    cellRange
	id       string // of the relationship that has the address
	location string // the address's fragment
}

type cellPosition struct{ row, column int32 }

// resolveLinks sets the links of the open sheet.
func (x xlsxReader) resolveLinks(part string, hyperlinks []hyperlink) error {
	x.links = nil
	relations := path.Join(path.Dir(part), "_rels", path.Base(part)+".rels")
	if len(hyperlinks) == 0 || !x.job.Zip.Has(relations) {
		return nil
	}

	targets := make(map[string]string)
	err := x.job.Zip.EachElement(relations, func(_ *core.XMLWalk, e xml.StartElement) error {
		if core.Attr(e, "TargetMode") == "External" && len(targets) < maxLinkedCells {
			targets[core.Attr(e, "Id")] = core.Attr(e, "Target")
		}
		return nil
	})
	if err != nil {
		return err
	}

	x.links = make(map[cellPosition]string)
	remaining := maxLinkedCells
	for _, h := range hyperlinks {
		address := targets[h.id]
		if len(address) > maxLinkBytes || h.cells.left > h.cells.right {
			continue
		}
		if h.location != "" {
			address += "#" + h.location
		}

		for row := h.cells.top; row <= h.cells.bottom; row++ {
			for column := h.cells.left; column <= h.cells.right; column++ {
				if remaining == 0 {
					x.warn("a sheet has too many links, so some were skipped")
					return nil
				}
				remaining--
				x.links[cellPosition{row, column}] = address
			}
		}
	}
	return nil
}

// appendLinks adds the addresses to the texts of the buffered cells.
func (x xlsxReader) appendLinks() error {
	for i, c := range x.cells {
		link := linkBehind(c.text, x.links[cellPosition{c.row, c.column}])
		if link == "" {
			continue
		}

		x.cells[i].text = withLink(c.text, link)
		if err := x.countText(len(x.cells[i].text) - len(c.text)); err != nil {
			return err
		}
	}
	return nil
}

// formulaLink returns the address that a formula links to, if any.
func formulaLink(formula string) string {
	if match := hyperlinkFormula.FindStringSubmatch(formula); match != nil {
		return match[1]
	}
	return ""
}

// linkBehind returns address, unless it is not a web or email address or the text shows it already.
func linkBehind(text, address string) string {
	if len(address) > maxLinkBytes || !webAddress.MatchString(address) || !core.HasText(text) {
		return ""
	}
	if strings.Contains(text, strings.TrimSuffix(strings.TrimPrefix(address, "mailto:"), "/")) {
		return ""
	}
	return address
}

func withLink(text, address string) string {
	if address == "" {
		return text
	}
	return text + " (" + address + ")"
}
