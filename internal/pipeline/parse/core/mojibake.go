package core

import (
	"bytes"
	"fmt"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"granary.dev/granary/internal/pipeline/parse/charsetguess"
)

// Mojibake arises when a program reads a file as Windows-1252 and saves it as UTF-8: "Müller" becomes
// "MÃ¼ller". The result is valid UTF-8, and each character stands for one byte of the original file.

const warnMojibake = "the text had been saved with the wrong encoding (mojibake); it was repaired and read as %s"

// repairMojibake repairs mojibake if the original charset is certain. If that is only likely, it returns the text
// unchanged with a warning.
func repairMojibake(text, declared string) (_, warning string) {
	raw, high := asWesternBytes(text)
	if high == 0 {
		return text, ""
	}
	if utf8.Valid(raw) && (high > 2 || bytes.IndexByte(raw, 0xC3) >= 0) { // a single "É»" in French text is no evidence
		return string(raw), fmt.Sprintf(warnMojibake, CharsetUTF8)
	}
	// Western words have only a few non-ASCII letters, while words in other scripts have almost nothing else.
	const enough = 8
	if high < enough || 5*high < 3*countAccentedWordBytes(raw) {
		return text, ""
	}
	if name := CanonicalCharset(declared); name != "" && name != CharsetUTF8 && name != CharsetWindows1252 {
		if out, err := EncodingOf(name).NewDecoder().Bytes(raw); err == nil &&
			!bytes.ContainsRune(out, utf8.RuneError) && !isLatin(out) {
			return string(out), fmt.Sprintf(warnMojibake, name)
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

// asWesternBytes encodes text as Windows-1252 or Latin-1, and counts the non-ASCII bytes. It returns nil and 0
// if text has a character that is in neither charset.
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

// countAccentedWordBytes returns the total length of the words that contain a non-ASCII byte.
func countAccentedWordBytes(raw []byte) (n int) {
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

// isLatin reports whether fewer than half of the non-ASCII characters are letters of a non-Latin script.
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
