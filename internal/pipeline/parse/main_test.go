package parse

import (
	"os"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestMain(m *testing.M) {
	os.Exit(parsetest.Main(m, New(Options{CacheDir: parsetest.CacheDir()})))
}
