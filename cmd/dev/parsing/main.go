// Command parsing measures how well files are parsed: the reading order, tables, headings, figures and labeled values
// of PDFs, the tables of Office files, and the main text of web pages. It runs the parser in process on public data
// sets, and prints a Markdown table.
//
//	go run ./cmd/dev/parsing FOLDER
//
// It downloads nothing: docs/parsing.md says what the folder holds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"

	"granary.dev/granary/internal/pipeline/parse"
)

const usage = "usage: make parsing SETS=FOLDER, or parsing [flags] FOLDER; docs/parsing.md says what the folder holds"

type options struct {
	folder  string
	cache   string
	results string
	half    string
	files   *regexp.Regexp
	ocr     bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Stdout, parseFlags())
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "parsing:", err)
		os.Exit(1)
	}
}

func parseFlags() (o options) {
	flag.StringVar(&o.cache, "cache", "build/parsing", "folder for prepared files and the results of OCR")
	flag.StringVar(&o.results, "results", "", "folder to write each file's text, blocks and failed checks to")
	flag.StringVar(&o.half, "half", "", "use one half of each set: tune or report (default both)")
	flag.BoolVar(&o.ocr, "ocr", true, "run tesseract on the scans among the multi-column pages")
	flag.Func("files", "use only the files whose SET/NAME matches this expression", func(pattern string) (err error) {
		o.files, err = regexp.Compile(pattern)
		return err
	})
	flag.Parse()

	o.folder = flag.Arg(0)
	return o
}

func run(ctx context.Context, out io.Writer, o options) (err error) {
	if o.folder == "" || o.half != "" && o.half != "tune" && o.half != "report" {
		return errors.New(usage)
	}

	s := &suite{options: o, parser: parse.New(parse.Options{CacheDir: filepath.Join(o.cache, "module")})}
	defer func() { err = errors.Join(err, s.parser.Close()) }()

	return s.run(ctx, out, []set{
		{name: "order", load: loadOrderTests, hasScans: true},
		{name: "tables", load: loadTables},
		{name: "papers", load: loadPapers},
		{name: "business", load: loadBusiness},
		{name: "office", load: loadOffice},
		{name: "articles", load: loadArticles},
	})
}
