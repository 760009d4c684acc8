package search_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/search"
)

const filler = " and some more words that make this text a long one"

func titled(id, title string) search.SegmentDoc {
	d := in("en", id, strings.Repeat(filler, 5))
	d.Title = title

	return d
}

// defining returns a page with one section.
func defining(id, heading, anchor string) search.SegmentDoc {
	text := heading + "\n\n" + strings.Repeat(filler, 5)
	d := in("en", id, text)
	d.Chunks[0].Start, d.Chunks[0].End = 0, len(text)

	markdown.SetLayouts([]pipeline.Block{
		{Kind: pipeline.BlockHeading, Level: 2, End: len(heading)},
		{Kind: pipeline.BlockParagraph, Start: len(heading) + 2, End: len(text)},
	}, d.Chunks)
	markdown.SetAnchors(map[int]string{0: anchor}, d.Chunks)

	return d
}

// mentions returns more documents than a search has candidates, which all score well for the words of a text.
func mentions(text string) (docs []search.SegmentDoc) {
	for i := range 2 * search.DefaultCandidates {
		docs = append(docs, in("en", fmt.Sprint("mention", i), strings.Repeat(text+" ", 3)))
	}

	return docs
}

func firstTen(t testing.TB, v *search.View, text string) []string {
	t.Helper()

	q := words(text)
	q.TopN = 10

	return ids(find(t, v, q).Hits)
}

func TestAnExactTitleOrDefinedNameComesFirst_K3(t *testing.T) {
	v := indexOf(t, append(mentions("zip travel policy C C++ pathlib Path exists init billing"),
		defining("builtin", "zip(*iterables)", "zip"),
		defining("method", "zip(other)", "Stream.zip"),
		defining("exists", "Path.exists()", "pathlib.Path.exists"),
		defining("init", "object.__init__(self)", "object.__init__"),
		titled("policy", "Travel Policy"),
		titled("cpp", "C++"),
		titled("billing", "Billing | Acme Docs"),
	)...)

	for query, want := range map[string]string{
		"zip":                 "builtin",
		"zip()":               "builtin",
		"exists":              "exists",
		"path.exists":         "exists",
		"pathlib.Path.exists": "exists",
		"__init__":            "init",
		"travel policy?":      "policy",
		"c++":                 "cpp",
		"billing":             "billing",

		"init":              "mention",
		"c":                 "mention",
		"policy":            "mention",
		"policy travel":     "mention",
		"the travel policy": "mention",
	} {
		got := firstTen(t, v, query)
		if !strings.HasPrefix(got[0], want) || !strings.HasPrefix(got[1], "mention") {
			t.Errorf("%q finds %v, want %s and then the best by their words", query, got, want)
		}
	}
}

func TestASharedTitleDoesNotTakeOverTheHits_N7(t *testing.T) {
	for shared, want := range map[int]int{2: 2, 20: 3, 40: 0} {
		docs := mentions("overview")
		for i := range shared {
			docs = append(docs, titled(fmt.Sprint("titled", i), "Overview"))
		}

		got := firstTen(t, indexOf(t, docs...), "overview")
		if n := slices.IndexFunc(got, func(id string) bool { return strings.HasPrefix(id, "mention") }); n != want {
			t.Errorf("%d of %d documents with the title come first, want %d: %v", n, shared, want, got)
		}
	}
}

func TestAHiddenDefinitionDoesNotDisplaceAVisibleOne_K3_INV17(t *testing.T) {
	v := indexOf(t, append(mentions("zip"), defining("secret", "zip()", "zip"), defining("open", "zip()", "a.zip"))...)

	if got := firstTen(t, hiding(v, "secret"), "zip"); got[0] != "open/0" {
		t.Errorf("found %v", got)
	}
}

// member returns the Javadoc page of a class with one method.
func member(class, method string) search.SegmentDoc {
	d := defining(class+"."+method, method, method+"%28K%29")
	d.Title = class + " (Mills 1.0 API)"

	return d
}

func TestMembersOptionsAndHeadingsWithStopWordsComeFirst_K3(t *testing.T) {
	v := indexOf(t, append(mentions("Map HashMap Entry get key v version debug statement"),
		titled("class", "Stream (Mills 1.0 API)"),
		member("Optional", "stream"),
		member("Map", "get"),
		member("HashMap", "get"),
		member("Map.Entry", "key"),
		defining("version", "-V, --version", "cmdoption-V"),
		defining("verbose", "-v <level>", "cmdoption-1"),
		defining("debug", "__debug__", "debug__"),
		defining("with", "8.5. The with statement", "the-with-statement"),
		defining("for", "## The `for` statement", ""),
		defining("plain", "The debug statement", ""),
	)...)

	for query, want := range map[string]string{
		"Map.get":            "Map.get",
		"HashMap#get":        "HashMap.get",
		"hashmap.get()":      "HashMap.get",
		"Entry.key":          "Map.Entry.key",
		"Stream":             "class",
		"stream":             "Optional.stream",
		"-V":                 "version",
		"--version":          "version",
		"-v":                 "verbose",
		"__debug__":          "debug",
		"the with statement": "with",
		"with statement":     "with",
		"The for statement":  "for",

		"version":             "mention",
		"the debug statement": "mention",
	} {
		if got := firstTen(t, v, query); !strings.HasPrefix(got[0], want) {
			t.Errorf("%q finds %v, want %s first", query, got, want)
		}
	}

	if got := firstTen(t, hiding(v, "class"), "Stream"); got[0] != "Optional.stream/0" {
		t.Errorf("with the class hidden, found %v", got)
	}
}
