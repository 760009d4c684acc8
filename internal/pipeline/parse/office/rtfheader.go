package office

import (
	"cmp"
	"fmt"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// rtfTable names the tables at the start of an RTF document.
type rtfTable uint8

const (
	rtfNoTable rtfTable = iota
	rtfFonts
	rtfStyles
	rtfLists
	rtfInfo
)

type rtfFont struct {
	page   int
	glyphs glyphs
}

type rtfStyle struct {
	name           string
	level, basedOn int
}

// rtfTables holds the tables of the document's header, and the entry that is being read.
type rtfTables struct {
	page, defaultFont, defaultLanguage int

	fonts  map[int]rtfFont
	styles map[int]rtfStyle
	lists  map[int]*wordList
	uses   map[int]*wordListOverride
	meta   map[string]string

	entry     int // number of the font, or of the list's level
	entryName string
	basedOn   int
	list      *wordList
	date      map[string]int
}

func newRTFTables() rtfTables {
	return rtfTables{
		fonts:  map[int]rtfFont{},
		styles: map[int]rtfStyle{},
		lists:  map[int]*wordList{},
		uses:   map[int]*wordListOverride{},
		meta:   map[string]string{},
		list:   &wordList{},
		date:   map[string]int{},
	}
}

// styleOf returns a style, with its outline level inherited from its base styles. The hop limit ends cycles.
func (t *rtfTables) styleOf(id int) rtfStyle {
	own := t.styles[id]
	for s, hop := own, 0; own.level == 0 && s.basedOn != 0 && hop < 16; hop++ {
		s = t.styles[s.basedOn]
		own.level = s.level
	}
	return own
}

func (r *rtfReader) header(w rtfWord) bool {
	switch w.name {
	case "ansicpg":
		r.page = w.n
	case "mac":
		r.page = 10000
	case "pc":
		r.page = 437
	case "pca":
		r.page = 850
	case "deff":
		r.defaultFont = w.n
	case "deflang":
		r.defaultLanguage = w.n
	case "fromhtml", "fromtext":
		if len(r.outer) == 1 && r.textBytes == 0 && w.on() {
			r.wrapped, r.wrapsHTML = &strings.Builder{}, w.name == "fromhtml"
		}
	case "fonttbl":
		r.table = rtfFonts
	case "stylesheet":
		r.table = rtfStyles
	case "listtable", "listoverridetable":
		r.table = rtfLists
	case "info":
		r.table = rtfInfo
	case "nesttableprops":
		r.story.nested = 1
	default:
		return false
	}
	return true
}

func (r *rtfReader) tableWord(w rtfWord) bool {
	switch r.table {
	case rtfFonts:
		return r.fontWord(w)
	case rtfStyles:
		return r.styleWord(w)
	case rtfLists:
		return r.listWord(w)
	}
	return r.infoWord(w)
}

func (r *rtfReader) fontWord(w rtfWord) bool {
	font := r.fonts[r.entry]
	switch w.name {
	case "f":
		r.entry, r.entryName, font = w.n, "", rtfFont{}
		r.textBytes += flowCellCost
	case "fcharset":
		font.page = codePageOfFont(w.n)
	case "cpg":
		font.page = cmp.Or(font.page, w.n)
	default:
		return false
	}
	r.fonts[r.entry] = font
	return true
}

// fontName appends text to the name of the current font.
func (r *rtfReader) fontName(text string) {
	if len(r.entryName) > 64 {
		return
	}
	r.entryName += text
	name, _, _ := strings.Cut(r.entryName, ";")
	font := r.fonts[r.entry]
	font.glyphs = glyphsOfFont(name)
	font.page = cmp.Or(codePageOfFontName(name), font.page)
	r.fonts[r.entry] = font
}

func (r *rtfReader) styleWord(w rtfWord) bool {
	switch w.name {
	case "s":
		r.para, r.basedOn = rtfPara{style: w.n}, 0
		r.collect(func(name string) {
			name, _, _ = strings.Cut(strings.ToLower(name), ";")
			name, _, _ = strings.Cut(strings.TrimSpace(name), ",") // aliases follow the comma
			r.styles[w.n] = rtfStyle{name: name, level: cmp.Or(headingName(name), r.para.level), basedOn: r.basedOn}
			r.textBytes += flowCellCost
		})
	case "sbasedon":
		r.basedOn = w.n
	default:
		return false
	}
	return true
}

// listWord handles a control word of the list tables, which are needed if the file does not store each
// paragraph's number.
func (r *rtfReader) listWord(w rtfWord) bool {
	level := &r.list.levels[min(max(r.entry, 0), wordListLevels-1)]
	switch w.name {
	case "list", "listoverride":
		r.list, r.entry = &wordList{}, -1
		r.textBytes += 64 * flowCellCost
	case "listlevel":
		r.entry++
	case "levelnfc":
		level.format = w.n
	case "levelstartat":
		level.start = w.n
	case "leveltext":
		r.collect(func(s string) {
			if pattern := []rune(s); len(pattern) > 0 { // the first is the length
				level.pattern = string(pattern[1:min(len(pattern), int(pattern[0])+1, 64)])
			}
		})
	case "listid":
		if r.lists[w.n] == nil {
			r.lists[w.n] = r.list
			r.textBytes += flowCellCost
		}
		r.basedOn = w.n
	case "ls":
		r.uses[w.n] = &wordListOverride{list: r.lists[r.basedOn]}
		r.textBytes += flowCellCost
	default:
		return false
	}
	return true
}

func (r *rtfReader) infoWord(w rtfWord) bool {
	switch w.name {
	case "title", "subject", "author", "keywords", "category":
		r.collect(func(s string) { core.SetMeta(r.meta, w.name, s) })
	case "doccomm":
		r.collect(func(s string) { core.SetMeta(r.meta, "description", s) })
	case "creatim", "revtim":
		clear(r.date)
		r.collect(func(string) {
			if d := r.date; d["yr"] > 1900 {
				key := map[string]string{"creatim": "created", "revtim": "modified"}[w.name]
				r.meta[key] = fmt.Sprintf("%04d-%02d-%02dT%02d:%02d:00", d["yr"], d["mo"], d["dy"], d["hr"], d["min"])
			}
		})
	case "yr", "mo", "dy", "hr", "min":
		r.date[w.name] = w.n
	default:
		return false
	}
	return true
}
