package parse

import (
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"
)

// mixed reads the rest of the element that was just started, and calls element for each child
// and text for what stands between them. What element leaves unread of a child is passed over.
func (w *xmlWalk) mixed(element func(xml.StartElement) error, text func(xml.CharData) error) error {
	for depth := w.depth; w.depth >= depth; {
		tok, err := w.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := tok.(type) {
		case xml.StartElement:
			if err = element(t); err == nil && w.depth > depth {
				err = w.skip()
			}
		case xml.CharData:
			if text != nil {
				err = text(t)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// children is [xmlWalk.mixed] for elements that have no text of their own.
func (w *xmlWalk) children(element func(xml.StartElement) error) error { return w.mixed(element, nil) }

// innerText reads the rest of the element that was just started, for all text in it.
func (w *xmlWalk) innerText() (string, error) {
	var all strings.Builder
	var descend func(xml.StartElement) error
	descend = func(xml.StartElement) error {
		return w.mixed(descend, func(t xml.CharData) error {
			if all.Write(t); all.Len() > w.job.lim.TextBytes {
				return textTooLarge(w.job.lim)
			}
			return nil
		})
	}
	err := descend(xml.StartElement{})
	return all.String(), err
}

// walkPart calls root for the root element of an entry.
func (a *archive) walkPart(name string, root func(*xmlWalk, xml.StartElement) error) error {
	return a.eachToken(name, func(w *xmlWalk, t xml.Token) error {
		if e, ok := t.(xml.StartElement); ok && w.depth == 1 {
			return root(w, e)
		}
		return nil
	})
}

// xmlNode is an element in memory, for what is small and not read in order: properties, a slide,
// a chart. Its methods take nil for an element that is not there.
type xmlNode struct {
	xml.StartElement
	kids []*xmlNode
	text string // of an element without children
}

// maxXMLNodes bounds the elements and attributes of a tree, to about 100 MB.
const maxXMLNodes = 800_000

// tree reads the rest of e, which was just started. Outlines and animations, the bulk of many
// drawings, are left out.
func (w *xmlWalk) tree(e xml.StartElement) (*xmlNode, error) {
	left := maxXMLNodes
	return w.subtree(e, &left)
}

func (w *xmlWalk) subtree(e xml.StartElement, left *int) (*xmlNode, error) {
	if *left -= 1 + len(e.Attr); *left < 0 {
		return nil, failf(ReasonTooLarge, "a slide, chart or formula has more than %d elements; simplify it", maxXMLNodes)
	}
	n := &xmlNode{StartElement: e}
	var text []byte
	err := w.mixed(func(e xml.StartElement) error {
		if e.Name.Local == "custGeom" || e.Name.Local == "timing" {
			return nil
		}
		kid, err := w.subtree(e, left)
		n.kids = append(n.kids, kid)
		return err
	}, func(t xml.CharData) error {
		text = append(text, t...)
		return nil
	})
	if len(n.kids) == 0 {
		n.text = string(text)
	}
	return n, err
}

// partTree reads a whole entry; without a name there is none.
func (a *archive) partTree(name string) (root *xmlNode, err error) {
	if name == "" {
		return nil, nil
	}
	err = a.walkPart(name, func(w *xmlWalk, e xml.StartElement) error {
		root, err = w.tree(e)
		return err
	})
	return root, err
}

func (n *xmlNode) name() string {
	if n == nil {
		return ""
	}
	return n.Name.Local
}

func (n *xmlNode) children() []*xmlNode {
	if n == nil {
		return nil
	}
	return n.kids
}

// at follows a path of names, to the first child of each.
func (n *xmlNode) at(path ...string) *xmlNode {
	if len(path) == 0 {
		return n
	}
	for _, kid := range n.children() {
		if kid.name() == path[0] {
			return kid.at(path[1:]...)
		}
	}
	return nil
}

// all finds the elements of a name at any depth, but not inside of one another.
func (n *xmlNode) all(name string) []*xmlNode { return n.gather(name, nil) }

func (n *xmlNode) gather(name string, found []*xmlNode) []*xmlNode {
	for _, kid := range n.children() {
		if kid.name() == name {
			found = append(found, kid)
		} else {
			found = kid.gather(name, found)
		}
	}
	return found
}

func (n *xmlNode) attr(local string) string {
	if n == nil {
		return ""
	}
	return attr(n.StartElement, local)
}

// val is the attribute in which Office Open XML keeps the value of most properties.
func (n *xmlNode) val() string { return n.attr("val") }

// on tells whether a switch is there and not turned off.
func (n *xmlNode) on() bool { return n != nil && (n.val() == "" || xmlTrue(n.val())) }

// content is all text in the element.
func (n *xmlNode) content() string {
	if n == nil {
		return ""
	}
	if len(n.kids) == 0 {
		return n.text
	}
	var all strings.Builder
	for _, kid := range n.kids {
		all.WriteString(kid.content())
	}
	return all.String()
}

func xmlTrue(value string) bool { return value == "1" || value == "true" || value == "on" }

// xmlInt reads a whole number that is small enough to count on from.
func xmlInt(value string, otherwise int) int {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 31)
	if err != nil {
		return otherwise
	}
	return int(n)
}
