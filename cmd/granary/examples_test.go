package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/testkit/testsize"
)

// call matches the start of a granary command: at the start of a line, after a variable, or in a pipeline.
var call = regexp.MustCompile(`(?:^|[|;&()] *|[A-Z_]+=[^ ]* )(?:\./bin/)?granary +`)

func TestExamplesInTheDocumentationAreCommandsOfTheBinary(t *testing.T) {
	testsize.Large(t)
	pages := []string{"../../README.md"}
	err := filepath.WalkDir("../../docs", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") {
			pages = append(pages, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range codeLines(string(text)) {
			for _, at := range call.FindAllStringIndex(line, -1) {
				if strings.HasPrefix(line[at[1]:], "=") || strings.HasPrefix(line[at[1]:], ":=") {
					continue // a variable in a code sample
				}
				found++
				if err := parseCommandLine(words(line[at[1]:])); err != nil {
					t.Errorf("%s: %s: %v", page, line, err)
				}
			}
		}
	}
	if found < 50 {
		t.Errorf("only %d examples were found", found)
	}
}

// parseCommandLine parses a command line without running it. If the line is abbreviated with an ellipsis, the number
// of its arguments is not checked.
func parseCommandLine(line []string) error {
	cmd, rest, err := command(cmdutil.Env{}).Find(line)
	if err != nil {
		return err
	}
	switch err := cmd.ParseFlags(rest); {
	case errors.Is(err, pflag.ErrHelp):
		return nil
	case err != nil:
		return err
	}
	args := cmd.Flags().Args()
	switch {
	case strings.Contains(strings.Join(line, " "), "…"):
		return nil
	case cmd.HasSubCommands() && len(args) > 0:
		return fmt.Errorf("there is no command %q", cmd.CommandPath()+" "+args[0])
	}
	return cmd.ValidateArgs(args)
}

// codeLines returns the lines of a page's code blocks, with continuation lines joined.
func codeLines(page string) []string {
	var lines []string
	code, joined := false, ""
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "```") {
			code = !code
			continue
		}
		if !code {
			continue
		}
		if before, ok := strings.CutSuffix(line, `\`); ok {
			joined += before
			continue
		}
		lines, joined = append(lines, joined+line), ""
	}
	return lines
}

// words splits a command line as a shell would, up to a pipe or a comment, and drops redirections.
func words(line string) []string {
	var out []string
	var word strings.Builder
	var quote rune
	begun, redirected := false, false
	end := func() {
		if begun && !redirected {
			out = append(out, word.String())
		}
		redirected = redirected && !begun
		begun = false
		word.Reset()
	}
	for _, r := range line {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, begun = r, true
		case r == ' ':
			end()
		case strings.ContainsRune("|;&)", r), r == '#' && !begun:
			end()
			return out
		case r == '<' || r == '>':
			if word.String() == "2" { // the file descriptor of 2>file is no argument
				begun = false
			}
			end()
			redirected = true
		default:
			begun = true
			word.WriteRune(r)
		}
	}
	end()
	return out
}
