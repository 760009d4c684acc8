package lazyregexp

import (
	"os"
	"testing"
)

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

func TestOnlyTestBinariesCompileBeforeTheFirstUse(t *testing.T) {
	if !panics(func() { New("(") }) {
		t.Error("an invalid pattern passes the tests")
	}

	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = []string{"granary"}

	if panics(func() { _ = New("(").String() }) {
		t.Error("an unused pattern was compiled")
	}
	if got := New(`\d+`).FindString("silo 12"); got != "12" {
		t.Errorf("found %q", got)
	}
}
