package kbread

import (
	"strings"
	"testing"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestTextRangeHasEveryCharacterThatFits(t *testing.T) {
	for _, text := range []string{"plain text", "日本語の文章。", "हिन्दी पाठ।", "привет я", "über süß", "a😀é😀€"} {
		rows := []storeapi.Chunk{{Text: text, End: len(text)}}
		for limit := utf8.UTFMax; limit <= len(text)+1; limit++ {
			want := text[:min(limit, len(text))]
			for !utf8.ValidString(want) {
				want = want[:len(want)-1]
			}
			got := CutText(rows, 1, "text/plain", &granaryv1.GetDocumentTextRequest{MaxBytes: int32(limit)})
			if next := len(want) % len(text); got.GetText() != want || got.GetNextOffset() != int64(next) {
				t.Errorf("%d bytes of %q: %q, next offset %d; want %q, %d",
					limit, text, got.GetText(), got.GetNextOffset(), want, next)
			}
		}
	}
}

func TestTextPagesAdvanceWithAnyLimit(t *testing.T) {
	const text = "😀a日本é€"
	rows := []storeapi.Chunk{{Text: text, End: len(text)}}
	for start := range len(text) {
		for limit := int32(1); limit <= utf8.UTFMax; limit++ {
			var got strings.Builder
			for offset := int64(start); ; {
				page := CutText(rows, 1, "text/plain", &granaryv1.GetDocumentTextRequest{
					Offset:   offset,
					MaxBytes: limit,
				})
				if len(page.GetText()) > int(limit) && utf8.RuneCountInString(page.GetText()) > 1 {
					t.Errorf("page %q exceeds %d bytes", page.GetText(), limit)
				}
				got.WriteString(page.GetText())
				if page.GetNextOffset() <= offset {
					break
				}
				offset = page.GetNextOffset()
			}
			if want := strings.ToValidUTF8(text[start:], ""); got.String() != want {
				t.Errorf("pages of %d bytes from offset %d: %q, want %q", limit, start, got.String(), want)
			}
		}
	}
}
