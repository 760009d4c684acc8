package parse

import (
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
)

// officeKind tells which format of Office Open XML an archive has, if any, and notes its main
// part in a.main. That part may have any name: the relations of the package lead to it. The
// usual names count where these are missing or damaged.
func (a *archive) officeKind() kind {
	var names []string
	if rels, err := a.relations(""); err == nil {
		names = a.related(rels, "officeDocument")
	}
	for _, name := range names {
		if k := a.kindOfMainPart(name); k != kindUnknown {
			a.main = name
			return k
		}
	}
	for _, usual := range []struct {
		name string
		kind kind
	}{
		{"word/document.xml", kindDOCX}, {"ppt/presentation.xml", kindPPTX},
		{"xl/workbook.xml", kindXLSX}, {"xl/workbook.bin", kindXLSB},
	} {
		if a.has(usual.name) {
			a.main = usual.name
			return usual.kind
		}
	}
	return kindUnknown
}

// kindOfMainPart goes by the root element, which is the same for templates, files with macros
// and strict namespaces.
func (a *archive) kindOfMainPart(name string) kind {
	if strings.EqualFold(path.Ext(name), ".bin") {
		return kindXLSB
	}
	root := ""
	err := a.eachToken(name, func(_ *xmlWalk, t xml.Token) error {
		if e, ok := t.(xml.StartElement); ok {
			root = e.Name.Local
			return io.EOF
		}
		return nil
	})
	if !errors.Is(err, io.EOF) {
		return kindUnknown
	}
	return map[string]kind{"document": kindDOCX, "presentation": kindPPTX, "workbook": kindXLSX}[root]
}

// related lists the parts that are there and have a relation of that kind, in the order of the
// ids. The kind is the last word of the type; what stands before it differs in strict files.
func (a *archive) related(rels map[string]relation, kind string) []string {
	var parts []string
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(rels)) {
		if r := rels[id]; strings.EqualFold(path.Base(r.kind), kind) && a.has(r.target) && !seen[r.target] {
			seen[r.target] = true
			parts = append(parts, r.target)
		}
	}
	return parts
}

// relatedOr is the first part with a relation of that kind, else the one of the usual name, else "".
func (a *archive) relatedOr(rels map[string]relation, kind, usual string) string {
	if parts := a.related(rels, kind); len(parts) > 0 {
		return parts[0]
	}
	if a.has(usual) {
		return usual
	}
	return ""
}

// partName is the entry that the target of a relation of the part at base means. Targets are
// URIs, but not every program writes them so.
func (a *archive) partName(base, target string) string {
	name := resolve(base, strings.ReplaceAll(target, `\`, "/"))
	if plain, err := url.PathUnescape(name); err == nil && !a.has(name) {
		return plain
	}
	return name
}

// contentType is the media type that the package gives a part, "" if none.
func (a *archive) contentType(part string) (string, error) {
	const list = "[Content_Types].xml"
	if a.types == nil && a.has(list) {
		a.types = map[string]string{}
		root, err := a.partTree(list)
		if err != nil {
			return "", err
		}
		for _, n := range root.children() {
			a.types[strings.ToLower(firstOf(n.attr("PartName"), "."+n.attr("Extension")))] = n.attr("ContentType")
		}
	}
	part = strings.ToLower(part)
	return firstOf(a.types["/"+part], a.types[path.Ext(part)]), nil
}
