package ocr

import (
	"context"
	"errors"
	"fmt"
	"image"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
)

// Runner runs a program in a sandbox.
type Runner interface {
	Run(ctx context.Context, p sandbox.Program) ([]byte, error)
}

// Tesseract runs OCR with the tesseract program.
type Tesseract struct {
	Runner    Runner
	Path      string
	DataDir   string        // language data; "" uses tesseract's default
	Languages []string      // if empty: all installed ones if they are few, otherwise English
	PageTime  time.Duration // CPU time per page

	chosen atomic.Pointer[string] // the languages, once verified as installed
}

// Tesseract's page segmentation modes.
const (
	psmAuto          = "3"
	psmAutoOrient    = "1"
	psmBlock         = "6"
	maxAutoLanguages = 4 // each language adds processing time
)

// Recognize implements parse.Recognizer.
func (t *Tesseract) Recognize(ctx context.Context, p parse.Picture) ([]parse.Recognized, error) {
	if parse.PictureType(p.Data) == "" {
		return nil, unreadable(nil) // tesseract would read it as a list of files and URLs
	}
	languages, err := t.languages(ctx)
	if err != nil {
		return nil, err
	}
	pages, err := t.read(ctx, p, languages, psmAuto)
	if errors.Is(err, sandbox.ErrProgramFailed) {
		t.chosen.Store(nil)
		if _, err := t.languages(ctx); err != nil { // the installation is at fault, not the image
			return nil, err
		}
	}
	if errors.Is(err, sandbox.ErrProgramFailed) || err == nil && len(pages) == 0 {
		return nil, unreadable(err)
	}
	if err != nil {
		return nil, err
	}
	// Orientation detection takes as long as recognition, and most pages are upright.
	if err := t.readAgain(ctx, p, languages, psmAutoOrient, pages, page.lowConfidence); err != nil {
		return nil, err
	}
	if err := t.readAgain(ctx, p, languages, psmBlock, pages, page.isFigures); err != nil {
		return nil, err
	}
	out := make([]parse.Recognized, len(pages))
	for i, p := range pages {
		out[i] = parse.Recognized{Text: string(p.text), Doubtful: p.lowConfidence(), Words: p.words}
	}
	return out, nil
}

// readAgain tries another mode for the pages that need it, and keeps its result unless that is clearly
// worse. The confidence in the same word varies between modes.
func (t *Tesseract) readAgain(
	ctx context.Context,
	p parse.Picture,
	languages, mode string,
	pages []page,
	needs func(page) bool,
) error {
	if !slices.ContainsFunc(pages, needs) {
		return nil
	}

	// After any other failure, the first result is the best that there is.
	again, err := t.read(ctx, p, languages, mode)
	if errors.Is(err, sandbox.ErrInterrupted) {
		return err
	}

	for i := range min(len(pages), len(again)) {
		if needs(pages[i]) && 10*again[i].sure >= 9*pages[i].sure {
			if mode == psmBlock {
				again[i].restore(pages[i])
			}
			pages[i] = again[i]
		}
	}
	return nil
}

func (t *Tesseract) read(ctx context.Context, p parse.Picture, languages, mode string) ([]page, error) {
	table, err := t.run(
		ctx,
		p.Data,
		t.PageTime*time.Duration(p.Pages),
		"stdin",
		"stdout",
		"-l",
		languages,
		"--psm",
		mode,
		"-c",
		"tessedit_create_tsv=1",
	)
	return pagesOf(string(table), p.Pages), err
}

func (t *Tesseract) run(ctx context.Context, input []byte, limit time.Duration, args ...string) ([]byte, error) {
	env := []string{"OMP_THREAD_LIMIT=1"}
	if t.DataDir != "" {
		env = append(env, "TESSDATA_PREFIX="+t.DataDir)
	}
	return t.Runner.Run(ctx, sandbox.Program{
		Args:    append([]string{t.Path}, args...),
		Env:     env,
		Input:   input,
		CPUTime: limit,
		Output:  maxOutputBytes,
	})
}

// languages returns the languages to use, after checking that they are installed. Tesseract would
// silently continue without a missing one.
func (t *Tesseract) languages(ctx context.Context) (string, error) {
	if chosen := t.chosen.Load(); chosen != nil {
		return *chosen, nil
	}
	list, err := t.run(ctx, nil, time.Minute, "--list-langs")
	if err != nil {
		return "", unavailable(err, "Tesseract failed to start. Ask an operator to reinstall it.")
	}
	_, names, _ := strings.Cut(string(list), "\n")
	installed := slices.DeleteFunc(strings.Fields(names), func(l string) bool { return l == "osd" || l == "equ" })
	wanted := t.Languages
	if len(wanted) == 0 {
		if wanted = installed; len(wanted) == 0 || len(wanted) > maxAutoLanguages {
			wanted = []string{"eng"}
		}
	}
	for _, l := range wanted {
		if !slices.Contains(installed, l) {
			return "", unavailable(
				nil,
				fmt.Sprintf(
					"Tesseract has no data for the language %q. Ask an operator to install it (Debian: tesseract-ocr-%s) or correct ocr.languages.",
					l,
					strings.ReplaceAll(l, "_", "-"),
				),
			)
		}
	}
	chosen := strings.Join(wanted, "+")
	t.chosen.Store(&chosen)
	return chosen, nil
}

func unavailable(cause error, message string) error {
	return &pipeline.Error{Stage: "parse", Reason: ReasonUnavailable, Message: message, Retryable: true, Err: cause}
}

// page is Tesseract's result for one page.
type page struct {
	text         []byte
	words        []parse.Word
	lines        int
	sure, unsure int // bytes of high- and low-confidence words
}

func (p page) lowConfidence() bool { return p.unsure*3 > p.sure }

// pagesOf reads tesseract's table: a row for each page, block, paragraph, line and word.
func pagesOf(table string, most int) []page {
	const (
		level, number, left, confidence, text = 0, 1, 6, 10, 11 // columns
		sureFrom                              = 60              // per cent
	)
	var pages []page
	for row := range strings.Lines(table) {
		f := strings.Split(strings.TrimRight(row, "\r\n"), "\t")
		if len(f) <= text {
			continue
		}
		n, err := strconv.Atoi(f[number])
		if err != nil || n < 1 || n > most {
			continue
		}
		for len(pages) < n {
			pages = append(pages, page{})
		}
		p, word := &pages[n-1], strings.TrimSpace(f[text])
		switch {
		case f[level] == "3" || f[level] == "4": // so a paragraph opens with an empty line
			p.text, p.lines = append(p.text, '\n'), p.lines+1
		case f[level] == "5" && word != "":
			p.add(word)
			p.words = append(p.words, parse.Word{Text: word, Box: boxOf(f[left:confidence]), Line: p.lines})
			if c, err := strconv.ParseFloat(f[confidence], 64); err == nil && c >= sureFrom {
				p.sure += len(word)
			} else {
				p.unsure += len(word)
			}
		}
	}
	return pages
}

// boxOf reads the columns left, top, width and height.
func boxOf(columns []string) image.Rectangle {
	var n [4]int
	for i := range n {
		n[i], _ = strconv.Atoi(columns[i]) // 0 if it is no number
	}
	return image.Rect(n[0], n[1], n[0]+n[2], n[1]+n[3])
}

// add appends a word. Chinese and Japanese have no spaces between theirs.
func (p *page) add(word string) {
	before, _ := utf8.DecodeLastRune(p.text)
	next, _ := utf8.DecodeRuneInString(word)
	dense := func(r rune) bool { return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana) }
	if before != '\n' && (!dense(before) || !dense(next)) {
		p.text = append(p.text, ' ')
	}
	p.text = append(p.text, word...)
}
