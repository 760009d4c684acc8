package inprocess

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAFormEndsOnlyAtItsClosingBoundary_M7(t *testing.T) {
	for _, newline := range []string{"\r\n", "\n"} {
		form := strings.Join([]string{
			"--b", `Content-Disposition: form-data; name="file"`, "", "salaries",
			"--b", `Content-Disposition: form-data; name="access"`, "", "hr",
			"--b--",
		}, newline)

		isComplete := func(body string) bool {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(body))
			r.Header.Set("Content-Type", "multipart/form-data; boundary=b")
			parts, err := MultipartReader(r, 1<<20)
			for err == nil {
				_, err = parts.NextPart()
			}
			return errors.Is(err, io.EOF)
		}

		for n := range len(form) {
			if isComplete(form[:n]) {
				t.Errorf("%q passes for a whole form", form[:n])
			}
		}
		for _, end := range []string{"", " ", newline, newline + strings.Repeat("epilogue ", 100)} {
			if !isComplete(form + end) {
				t.Errorf("a form that is followed by %q is refused", end)
			}
		}
	}
}
