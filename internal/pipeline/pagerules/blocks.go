package pagerules

import (
	"hash/fnv"
	"slices"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// The crawler reads pages outside the parser's sandbox, so blocks are found from tokens, in linear time and without a tree.

// token is a piece of a page's source.
type token struct {
	raw     string
	block   int       // the number of block-level tags up to it, which does not depend on the charset
	opened  atom.Atom // the last of these tags, if it is a start tag
	visible bool      // it is text that a reader sees
	linked  bool
	isData  bool // it is in a table, a definition list or code
}

var (
	dataTags = []atom.Atom{atom.Table, atom.Dl, atom.Pre}
	headings = []atom.Atom{atom.H1, atom.H2, atom.H3, atom.H4, atom.H5, atom.H6, atom.Summary}
	rawTags  = []atom.Atom{
		atom.Script,
		atom.Style,
		atom.Title,
		atom.Noscript,
		atom.Iframe,
		atom.Textarea,
		atom.Noframes,
		atom.Noembed,
		atom.Xmp,
	}
	blockTags = slices.Concat(
		dataTags,
		headings,
		[]atom.Atom{
			atom.Address,
			atom.Article,
			atom.Aside,
			atom.Blockquote,
			atom.Body,
			atom.Center,
			atom.Div,
			atom.Figcaption,
			atom.Footer,
			atom.Form,
			atom.Header,
			atom.Hr,
			atom.Li,
			atom.Main,
			atom.Nav,
			atom.Ol,
			atom.P,
			atom.Section,
			atom.Ul,
		},
	)
)

// eachToken visits all of a page's source in order.
func eachToken(src string, visit func(token)) {
	var t token
	z, dataDepth, inRaw := html.NewTokenizer(strings.NewReader(src)), 0, false
	for kind := z.Next(); kind != html.ErrorToken; kind = z.Next() {
		t.raw, src = src[:len(z.Raw())], src[len(z.Raw()):]
		t.visible = kind == html.TextToken && !inRaw
		name, _ := z.TagName()
		tag, opens := atom.Lookup(name), kind != html.EndTagToken
		inRaw = opens && slices.Contains(rawTags, tag)
		switch {
		case tag == atom.A:
			t.linked = opens
		case !slices.Contains(blockTags, tag):
		case opens:
			if t.block, t.opened = t.block+1, tag; slices.Contains(dataTags, tag) {
				dataDepth++
			}
		default:
			if t.block, t.opened = t.block+1, 0; slices.Contains(dataTags, tag) {
				dataDepth = max(dataDepth-1, 0)
			}
		}
		t.isData = dataDepth > 0
		visit(t)
	}
	visit(token{raw: src, block: t.block})
}

// maxLabel is the most bytes of a block that may only name what follows it, such as "Price".
const maxLabel = 24

// block is the text between two block-level tags.
type block struct {
	number       int
	hash         uint64
	bytes, prose int  // without white space; prose is what is not linked
	heading      bool // or it ends with a colon
	fixed        bool // a title or data, which stays even if it repeats
}

// introduces reports whether the block belongs to the text after it.
func (b block) introduces() bool { return b.heading || b.prose == b.bytes && b.bytes <= maxLabel }

// blocksOf returns the blocks that have text.
func blocksOf(src string) (blocks []block) {
	hash := fnv.New64a()
	eachToken(src, func(t token) {
		if !t.visible {
			return
		}
		text := strings.Join(strings.Fields(t.raw), "")
		if text == "" {
			return
		}
		if len(blocks) == 0 || blocks[len(blocks)-1].number != t.block {
			blocks = append(blocks, block{number: t.block, fixed: t.isData || t.opened == atom.H1})
			hash.Reset()
		}
		b := &blocks[len(blocks)-1]
		hash.Write([]byte(text))
		b.hash, b.heading = hash.Sum64(), slices.Contains(headings, t.opened) || strings.HasSuffix(text, ":")
		b.bytes += len(text)
		if !t.linked {
			b.prose += len(text)
		}
	})
	return blocks
}
