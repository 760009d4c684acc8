package anchor_test

import (
	"testing"

	"granary.dev/granary/internal/pipeline/anchor"
)

func TestDefinitionsAreToldFromOrdinaryHeadings_K3(t *testing.T) {
	for _, c := range []struct{ heading, anchor, name, qualified string }{
		{"zip(*iterables, strict=False)", "zip", "zip", "zip"},
		{"Path.exists()", "pathlib.Path.exists", "exists", "pathlib.Path.exists"},
		{"PyObject *PyList_New(Py_ssize_t len)", "c.PyList_New", "PyList_New", "c.PyList_New"},
		{"add", "add%28int%2Cjava.lang.Object%29", "add", "add"},
		{"add", "add-int-E-", "add", "add"},
		{"context manager", "term-context-manager", "context manager", ""},
		{"class dict(**kwarg)", "func-dict", "dict", "dict"},
		{"class list", "func-list", "list", "list"},
		{"__debug__", "debug__", "__debug__", "__debug__"},
		{"__import__(name)", "import__", "__import__", "__import__"},
		{"-c <command>", "cmdoption-c", "-c", ""},
		{"--check-hash=MODE", "cmdoption-2", "--check-hash", ""},

		{"Installation", "installation", "", ""},
		{"working with node.js", "working-with-node.js", "", ""},
		{"2.1 Overview", "s2.1", "", ""},
		{"unzip a file", "zip", "", ""},
		{"usage", "usage-1", "", ""},
		{"Cards", "", "", ""},
		{"- Cards -", "cards", "", ""},
		{"-5 degrees", "5-degrees", "", ""},
		{"The list", "the-list", "", ""},
		{"zip", "%zip", "", ""},
	} {
		got, ok := anchor.Defines(c.heading, c.anchor)
		if want := (anchor.Definition{Name: c.name, Qualified: c.qualified}); got != want || ok != (c.name != "") {
			t.Errorf("%q at #%s defines %+v (%v), want %+v", c.heading, c.anchor, got, ok, want)
		}
	}
}
