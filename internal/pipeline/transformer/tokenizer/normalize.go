package tokenizer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/rivo/uniseg"
	"golang.org/x/text/unicode/norm"
)

// normalizer rewrites a text before it is split into words.
type normalizer func(string) string

func newNormalizer(c *component) (normalizer, error) {
	if c == nil {
		return chain(), nil
	}
	switch c.Type {
	case "Sequence":
		steps, err := buildAll(c.Normalizers, newNormalizer)
		return chain(steps...), err
	case "BertNormalizer":
		return bertNormalizer(c.CleanText, c.ChineseChars, valueOr(c.StripAccents, c.Lowercase), c.Lowercase), nil
	case "NFC":
		return norm.NFC.String, nil
	case "NFKC":
		return norm.NFKC.String, nil
	case "Lowercase":
		return lowercase, nil
	case "Strip":
		return func(s string) string {
			if c.StripLeft {
				s = strings.TrimLeftFunc(s, unicode.IsSpace)
			}
			if c.StripRight {
				s = strings.TrimRightFunc(s, unicode.IsSpace)
			}
			return s
		}, nil
	case "Replace":
		pattern, err := regexp.Compile(translate(c.Pattern.source()))
		if err != nil {
			return nil, fmt.Errorf("%w pattern %q", ErrUnsupported, c.Pattern.source())
		}
		return func(s string) string { return pattern.ReplaceAllLiteralString(s, c.Content) }, nil
	case "Precompiled":
		return newCharMap(c.CharMap)
	}
	return nil, fmt.Errorf("%w normalizer %q", ErrUnsupported, c.Type)
}

func chain(steps ...normalizer) normalizer {
	return func(s string) string {
		for _, step := range steps {
			s = step(s)
		}
		return s
	}
}

// lowercase applies the full case mapping to each character, which differs from Go's simple
// mapping only for İ.
func lowercase(s string) string { return strings.ToLower(strings.ReplaceAll(s, "İ", "i\u0307")) }

func bertNormalizer(clean, isolateChinese, stripAccents, lower bool) normalizer {
	return func(s string) string {
		var out strings.Builder
		out.Grow(len(s))
		for _, r := range s {
			switch {
			case r >= ' ' && r <= '~':
				out.WriteByte(byte(r))
			case clean && isControl(r):
			case clean && unicode.IsSpace(r):
				out.WriteByte(' ')
			case isolateChinese && unicode.Is(chinese, r):
				out.WriteString(" " + string(r) + " ")
			default:
				out.WriteRune(r)
			}
		}
		s = out.String()
		if stripAccents {
			s = strings.Map(dropAccent, norm.NFD.String(s))
		}
		if lower {
			s = lowercase(s)
		}
		return s
	}
}

func isControl(r rune) bool {
	return r == utf8.RuneError ||
		r != '\t' && r != '\n' && r != '\r' && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Co)
}

func dropAccent(r rune) rune {
	if r >= utf8.RuneSelf && unicode.Is(unicode.Mn, r) {
		return -1
	}
	return r
}

// chinese is the set of ideographs that BERT treats as words. It has neither kana nor hangul.
var chinese = &unicode.RangeTable{
	R16: []unicode.Range16{{Lo: 0x3400, Hi: 0x4DBF, Stride: 1}, {Lo: 0x4E00, Hi: 0x9FFF, Stride: 1}, {
		Lo:     0xF900,
		Hi:     0xFAFF,
		Stride: 1,
	}},
	R32: []unicode.Range32{{Lo: 0x20000, Hi: 0x2A6DF, Stride: 1}, {Lo: 0x2A700, Hi: 0x2B81F, Stride: 1},
		{Lo: 0x2B920, Hi: 0x2CEAF, Stride: 1}, {Lo: 0x2F800, Hi: 0x2FA1F, Stride: 1}},
}

// charMap is SentencePiece's table of replacements: a double-array trie, whose values are offsets
// of zero-terminated strings.
type charMap struct {
	trie         []byte
	replacements string
}

func newCharMap(data []byte) (normalizer, error) {
	if len(data) == 0 {
		return chain(), nil
	}
	if len(data) < 4 || uint64(binary.LittleEndian.Uint32(data)) > uint64(len(data)-4) {
		return nil, errors.New("precompiled_charsmap is truncated")
	}
	end := 4 + int(binary.LittleEndian.Uint32(data))
	return charMap{trie: data[4:end], replacements: string(data[end:])}.normalize, nil
}

// normalize follows the reference: a grapheme cluster below six bytes is replaced as a whole if
// the table has any prefix of it. Everything else is replaced character by character.
func (m charMap) normalize(s string) string {
	const longCluster = 6
	var out strings.Builder
	out.Grow(len(s))
	for state := -1; s != ""; {
		var cluster string
		cluster, s, _, state = uniseg.FirstGraphemeClusterInString(s, state)
		if replacement, ok := m.lookUp(cluster); ok && len(cluster) < longCluster {
			out.WriteString(replacement)
			continue
		}
		for at, r := range cluster {
			if replacement, ok := m.lookUp(cluster[at : at+utf8.RuneLen(r)]); ok {
				out.WriteString(replacement)
			} else {
				out.WriteRune(r)
			}
		}
	}
	return out.String()
}

// lookUp returns the replacement of the shortest prefix of s that has one.
func (m charMap) lookUp(s string) (string, bool) {
	const isValue, hasValue, farOffset = 1 << 31, 1 << 8, 1 << 9
	children := func(unit uint32) uint32 { return unit >> 10 << (unit & farOffset >> 6) }
	at := children(m.unit(0))
	for i := 0; i < len(s) && s[i] != 0; i++ {
		at ^= uint32(s[i])
		unit := m.unit(at)
		if unit&(isValue|0xFF) != uint32(s[i]) {
			break
		}
		at ^= children(unit)
		if unit&hasValue != 0 {
			offset := min(int(m.unit(at)&^isValue), len(m.replacements))
			replacement, _, _ := strings.Cut(m.replacements[offset:], "\x00")
			return replacement, true
		}
	}
	return "", false
}

func (m charMap) unit(i uint32) uint32 {
	if uint64(i) >= uint64(len(m.trie)/4) {
		return 0
	}
	return binary.LittleEndian.Uint32(m.trie[4*i:])
}
