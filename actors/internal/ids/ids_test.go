package ids

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

func TestA4_ShortKeysWaitForFormat3(t *testing.T) {
	for format, attemptLen := range map[int]int{kb.FormatFirst: 36, kb.FormatSecond: 36, kb.FormatThird: 11} {
		sc := storeapi.Scope{UID: NewUID(format)}
		if attempt := NewAttempt(sc); sc.HasShortKeys() != (format == kb.FormatThird) || len(attempt) != attemptLen {
			t.Errorf("format %d: uid %s, attempt %s", format, sc.UID, attempt)
		}
	}
}
