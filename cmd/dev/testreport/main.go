// Command testreport reads the events of go test -json from standard input. It prints what go test would have
// printed. With -skips it names the tests that were skipped, which go test reports as "ok", and with -slowest those
// that took longest.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
)

func main() {
	verbose := flag.Bool("v", false, "print the output of all tests")
	skips := flag.Bool("skips", false, "count and name the skipped tests")
	slowest := flag.Int("slowest", 0, "list this many of the slowest packages and tests")
	flag.Parse()

	var err error
	switch {
	case *skips:
		err = printSkips(os.Stdout, os.Stdin)
	case *slowest > 0:
		err = printSlowest(os.Stdout, os.Stdin, *slowest)
	default:
		err = printResults(os.Stdout, os.Stdin, *verbose)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testreport:", err)
		os.Exit(1)
	}
}

// event has the fields of go doc cmd/test2json.
type event struct {
	Action  string
	Package string
	Test    string
	Output  string
	Elapsed float64 // seconds
}

func (e event) relativePackage() string { return strings.TrimPrefix(e.Package, "granary.dev/granary/") }

// isProgress reports whether the event is a line such as "=== RUN".
func (e event) isProgress() bool { return strings.HasPrefix(e.Output, "=== ") }

// readEvents calls handle for each line. One that is not JSON counts as output of no package.
func readEvents(in io.Reader, handle func(event) error) error {
	for lines := bufio.NewReader(in); ; {
		line, readErr := lines.ReadBytes('\n')

		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "output", Output: string(line)}
		}
		if err := handle(e); err != nil || errors.Is(readErr, io.EOF) {
			return err
		}
		if readErr != nil {
			return readErr
		}
	}
}
