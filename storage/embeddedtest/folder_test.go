package embeddedtest_test

import (
	"bytes"
	"log/slog"
	"testing"

	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
)

func TestNothingIsMigratedInAFilledFolder(t *testing.T) {
	for dir, migrates := range map[string]bool{embeddedtest.Folder(t): false, embeddedtest.Folder(t): false, t.TempDir(): true} {
		var log bytes.Buffer
		s, err := embedded.Open(t.Context(), embedded.Config{
			Dir:    dir,
			Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if got := bytes.Contains(log.Bytes(), []byte("schema migrated")); got != migrates {
			t.Errorf("migrated: %v, want %v; log:\n%s", got, migrates, log.String())
		}
	}
}
