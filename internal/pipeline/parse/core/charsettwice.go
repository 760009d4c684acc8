package core

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline/parse/charsetguess"
)

// A program that takes a file for Western European and saves it as UTF-8 makes "MÃ¼ller" of
// "Müller". The result is valid, and its characters are the bytes that the file once had.

const warnTwice = "the text had been saved with the wrong encoding (mojibake); it was repaired and read as %s"

// undoubled turns such a text back where it is certain what it was, and warns where that is likely.
func undoubled(text, declared string) (_, warning string) {
	raw, high := asWesternBytes(text)
	if high == 0 {
		return text, ""
	}
	if utf8.Valid(raw) && (high > 2 || bytes.IndexByte(raw, 0xC3) >= 0) { // not the one "É»" of a French text
		return string(raw), fmt.Sprintf(warnTwice, CharsetUTF8)
	}
	// Western words have an accent here and there, those of other scripts little else.
	const enough = 8
	if high < enough || 5*high < 3*inAccentedWords(raw) {
		return text, ""
	}
	if name := CanonicalCharset(declared); name != "" && name != CharsetUTF8 && name != CharsetWindows1252 {
		if out, err := EncodingOf(
			name,
		).NewDecoder().Bytes(
			raw,
		); err == nil && !bytes.ContainsRune(out, utf8.RuneError) &&
			!isLatin(out) {
			return string(out), fmt.Sprintf(warnTwice, name)
		}
	}
	if guess := charsetguess.Guess(raw); guess.Sure {
		if out, err := EncodingOf(guess.Charset).NewDecoder().Bytes(raw); err == nil && !isLatin(out) {
			return text, fmt.Sprintf(
				"the text looks like %s saved with the wrong encoding (mojibake); if characters look wrong, add the original file",
				guess.Charset,
			)
		}
	}
	return text, ""
}

// asWesternBytes gives text in Windows-1252 or Latin-1, and how many of its bytes are beyond ASCII:
// none if text has a character that neither has.
func asWesternBytes(text string) (raw []byte, high int) {
	for _, r := range text {
		if r >= utf8.RuneSelf {
			if _, western := charmap.Windows1252.EncodeRune(r); !western && r > 0xFF {
				return nil, 0
			}
			high++
		}
	}
	if high == 0 {
		return nil, 0
	}
	raw = make([]byte, 0, len(text))
	for _, r := range text {
		c := byte(r)
		if r > 0xFF {
			c, _ = charmap.Windows1252.EncodeRune(r)
		}
		raw = append(raw, c)
	}
	return raw, high
}

// inAccentedWords counts the bytes of those words that are not all ASCII.
func inAccentedWords(raw []byte) (n int) {
	for from, i := 0, 0; i <= len(raw); i++ {
		if i < len(raw) && (raw[i] >= utf8.RuneSelf || unicode.IsLetter(rune(raw[i]))) {
			continue
		}
		if !IsSevenBit(raw[from:i]) {
			n += i - from
		}
		from = i + 1
	}
	return n
}

// isLatin tells that fewer than half of the characters beyond ASCII are letters of another script.
func isLatin(text []byte) bool {
	high, other := 0, 0
	for _, r := range string(text) {
		if r >= utf8.RuneSelf {
			high++
		}
		if unicode.IsLetter(r) && !unicode.Is(unicode.Latin, r) {
			other++
		}
	}
	return 2*other < high
}
