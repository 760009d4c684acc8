package reload

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestASecretFollowsItsFileAndKeepsTheLastValidValue_H4(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")

	// All versions have one timestamp, as after a copy that preserves it.
	replace := func(text string) {
		t.Helper()
		next, at := file+".new", time.Unix(1e9, 0)
		if err := errors.Join(
			os.WriteFile(next, []byte(text), 0o600),
			os.Chtimes(next, at, at),
			os.Rename(next, file),
		); err != nil {
			t.Fatal(err)
		}
	}

	var set Set
	var output strings.Builder
	set.SetLogger(slog.New(slog.NewTextHandler(&output, nil)))
	replace("sesame-1\n")
	secret, err := set.ReadSecret(file, func(_, next string) error {
		if next == "sesame-x" {
			return errors.New("invalid")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		text, want string
		refused    bool
	}{
		{"sesame-2\n", "sesame-2", false},
		{"\n", "sesame-2", true},
		{"sesame-x", "sesame-2", true},
		{"sesame-3", "sesame-3", false},
	} {
		replace(step.text)
		if got := secret.Current(); got != step.want || set.Refused() != step.refused {
			t.Errorf("%+v: got %q, refused %v", step, got, set.Refused())
		}
	}

	if err := os.Remove(file); err != nil || secret.Current() != "sesame-3" || !set.Refused() {
		t.Errorf("without the file: %q, refused %v, %v", secret.Current(), set.Refused(), err)
	}
	if text := fmt.Sprintf("%s %+v %#[2]v", &output, secret); strings.Contains(text, "sesame") {
		t.Errorf("the secret is shown: %s", text)
	}
}

func TestAChangeMustNotIntroduceControlCharacters_H4(t *testing.T) {
	for _, c := range []struct {
		first, next, want string
		accept            func(_, _ string) error
	}{
		{"old", "new\nline", "old", nil},
		{"old", "new\x00", "old", nil},
		{"old", "\ufeffnew\r\n", "new", nil},
		{"a\tb", "new\tkey", "new\tkey", nil},
		{"a=1", "a=1\nb=2", "a=1\nb=2", func(_, _ string) error { return nil }},
	} {
		file := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(file, []byte(c.first), 0o600); err != nil {
			t.Fatal(err)
		}

		var set Set
		secret, err := set.ReadSecret(file, c.accept)
		if err := errors.Join(err, os.WriteFile(file, []byte(c.next), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := secret.Current(); got != c.want || set.Refused() != (c.want == c.first) {
			t.Errorf("from %q to %q: got %q, refused %v", c.first, c.next, got, set.Refused())
		}
	}
}
