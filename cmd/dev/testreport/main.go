// Command testreport reads the events of go test -json from standard input. It prints what go test would have
// printed, or with -skips the tests that were skipped, which go test reports as "ok".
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
	flag.Parse()

	var err error
	if *skips {
		err = printSkips(os.Stdout, os.Stdin)
	} else {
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
}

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
