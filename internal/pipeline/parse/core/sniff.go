package core

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"
)

// SniffBytes is the number of leading bytes that format detection inspects.
const SniffBytes = 64 << 10

// FoldHead returns the start of the source in lower case, without a byte order mark or leading white space, for
// comparison with signatures.
func FoldHead(head []byte) string {
	head = bytes.TrimPrefix(head, []byte("\xEF\xBB\xBF"))
	head = bytes.TrimLeft(head, " \t\r\n\f")
	return strings.ToLower(string(head[:min(len(head), 1024)]))
}

// LooksLikeHTML reports whether the result of [FoldHead] begins like a web page.
func LooksLikeHTML(text string) bool {
	for strings.HasPrefix(text, "<!--") || strings.HasPrefix(text, "<?xml") {
		_, rest, ok := strings.Cut(text, ">")
		if !ok {
			return false
		}
		text = strings.TrimLeft(rest, " \t\r\n\f")
	}
	signatures := []string{"<!doctype html", "<html", "<head>", "<body"}
	return slices.ContainsFunc(signatures, func(signature string) bool { return strings.HasPrefix(text, signature) })
}

// IsBinary reports whether head is binary data: it is not UTF-16 or UTF-32, and more than 1 % of its bytes are
// control characters. For valid UTF-8 the threshold is 5 %. Random bytes have 10 %.
func IsBinary(head []byte) bool {
	if len(head) == 0 || WideCharset(head) != "" {
		return false
	}
	control := 0
	for _, c := range head {
		if c < 0x20 && !IsSpaceByte(c) && c != 0x08 && c != 0x1B {
			control++
		}
	}
	const stray = 3 // tolerated, so that a short text does not count as binary
	if utf8.Valid(head) {
		return control > stray && control*20 > len(head)
	}
	return control > stray && control*100 > len(head)
}

// IsSpaceByte reports whether c is ASCII white space.
func IsSpaceByte(c byte) bool { return c == '\t' || c == '\n' || c == '\r' || c == '\f' || c == ' ' }

// TypeTIFF is the only image type with several pages.
const TypeTIFF = "image/tiff"

// PictureType detects an image's media type by its magic bytes. It returns "" for other files.
func PictureType(head []byte) string {
	const minLength = 12 // the length that programs need to detect the type
	has := func(at int, signature string) bool {
		return len(head) >= minLength && bytes.HasPrefix(head[min(at, len(head)):], []byte(signature))
	}
	switch {
	case has(0, "\x89PNG\r\n\x1A\n"):
		return "image/png"
	case has(0, "\xFF\xD8\xFF"):
		return "image/jpeg"
	case has(0, "II*\x00"), has(0, "MM\x00*"):
		return TypeTIFF
	case (has(0, "GIF87a") || has(0, "GIF89a")) && bytes.IndexByte(head[:min(len(head), 1024)], 0) >= 0:
		return "image/gif"
	case has(0, "RIFF") && has(8, "WEBPVP8"):
		return "image/webp"
	case has(0, "BM") && has(15, "\x00\x00\x00") && slices.Contains([]byte{12, 40, 52, 56, 64, 108, 124}, head[14]): // DIB header sizes
		return "image/bmp"
	}
	return ""
}
