package mail_test

import (
	"os"
	"testing"

	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestMain(m *testing.M) {
	os.Exit(parsetest.Main(m, parse.New(parse.Options{CacheDir: parsetest.CacheDir()})))
}
