package buildversion

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestABuildWithoutTagsNamesItsRelease_L4(t *testing.T) {
	for recorded, want := range map[string]string{
		"v0.0.0-20270101115401-4a83cba63e5c":       release + "+20270101115401.g4a83cba63e5c",
		"v0.0.0-20270101115401-4a83cba63e5c+dirty": release + "+20270101115401.g4a83cba63e5c.dirty",
		"v1.2.4-0.20261224181000-a99cd42f1b2c":     "v1.2.4-0.20261224181000-a99cd42f1b2c",

		"(devel)": release + "+devel",
		"":        release + "+devel",
		"v1.2.3":  "v1.2.3",
	} {
		if got := Of(&debug.BuildInfo{Main: debug.Module{Version: recorded}}); got != want {
			t.Errorf("%q becomes %q, want %q", recorded, got, want)
		}
	}
}

func TestTheReleaseIsTheChangelogsNewest_L4(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	newest := regexp.MustCompile(`(?m)^## (\d\S*)`).FindSubmatch(changelog)
	if newest == nil || release != "v"+string(newest[1]) {
		t.Errorf("the constant release is %s, but the changelog has %q", release, newest)
	}
}
