package ocr

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/service"
)

// The test binary is its own worker.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "parse-worker" {
		if err := sandbox.WorkerMain(context.Background(), os.Stdin, os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

func newPool(t *testing.T) *sandbox.Pool {
	t.Helper()
	p, err := sandbox.NewPool(sandbox.Config{CacheDir: parsetest.CacheDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

// scan has two pages, of which the second is upside down.
func scan(t *testing.T) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/two-pages.tif")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func read(t *testing.T, p *sandbox.Pool, by parse.Recognizer, data []byte) (*pipeline.Parsed, error) {
	return p.Parse(t.Context(), sandbox.Request{
		Name: "scan",
		Data: bytes.NewReader(data),
		Size: int64(len(data)),
		OCR:  by,
	})
}

func wantFailure(t *testing.T, err error, reason string, retryable bool) {
	t.Helper()
	if e, ok := errors.AsType[*pipeline.Error](err); !ok || e.Reason != reason || e.Retryable != retryable ||
		strings.Contains(err.Error(), "hush") {
		t.Errorf("%v, want %s, retryable %t", err, reason, retryable)
	}
}

func TestTesseractReadsAScanInTheSandbox_K4(t *testing.T) {
	path, err := exec.LookPath("tesseract")
	if testing.Short() || err != nil && os.Getenv("GRANARY_TEST_REQUIRE_TESSERACT") == "" {
		t.Skip("it needs the program tesseract")
	}
	p := newPool(t)
	by := &Tesseract{Runner: p, Path: path, Languages: []string{"eng"}, PageTime: DefaultPageTime}
	out, err := read(t, p, by, scan(t))
	if err != nil {
		t.Fatal(err)
	}
	last := out.Blocks[len(out.Blocks)-1]
	if !strings.Contains(out.Text, "written confirmation") ||
		!strings.Contains(out.Text[last.Start:], "The stones are dressed") ||
		last.Page != 2 ||
		len(out.Warnings) > 0 {
		t.Errorf("%+v", out)
	}
	ruled, err := os.ReadFile("testdata/ruled-table.png") // slightly skewed
	if err != nil {
		t.Fatal(err)
	}
	out, err = read(t, p, by, ruled)
	if err != nil || !strings.Contains(out.Text, "East | Wheat | 120 | 95\nEast | Rye | 40 | 12") {
		t.Errorf("%+v, %v", out, err)
	}
	_, err = read(t, p, by, []byte("\x89PNG\r\n\x1A\nand no more of it"))
	wantFailure(t, err, parse.ReasonMalformed, false)
	_, err = read(t, p, &Tesseract{Runner: p, Path: path, Languages: []string{"eng", "elvish"}}, scan(t))
	wantFailure(t, err, ReasonUnavailable, true)
}

func TestTesseractGetsNothingButPictures_K4(t *testing.T) {
	// to run it would panic
	_, err := (&Tesseract{}).Recognize(t.Context(), parse.Picture{Data: []byte("testdata/two-pages.tif\n"), Pages: 1})
	wantFailure(t, err, parse.ReasonMalformed, false)
}

func TestAServiceReadsAScanOrIsWaitedFor_K4(t *testing.T) {
	// two pages that only the service can decode
	data := []byte("II*\x00\x08\x00\x00\x00\x00\x00\x0E\x00\x00\x00\x00\x00\x00\x00\x00\x00")
	var status atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q request
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || !bytes.Equal(q.Image, data) ||
			q.MediaType != "image/tiff" || !slices.Equal(q.Languages, []string{"deu"}) ||
			r.Header.Get("Authorization") != "Bearer hush" {
			t.Errorf("asked for %s in %q: %v", q.MediaType, q.Languages, err)
		}
		if code := int(status.Load()); code != 0 {
			http.Error(w, "your key is hush", code)
			return
		}
		_, _ = fmt.Fprint(w, `{"text": "Roggen\fHafer\f"}`)
	}))
	defer server.Close()
	p, by := newPool(t), NewService(server.URL, service.Secret("hush"), []string{"deu"}, time.Minute)
	defer by.Close()
	if out, err := read(t, p, by, data); err != nil || out.Text != "Roggen\n\nHafer" || out.Blocks[1].Page != 2 {
		t.Errorf("%+v, %v", out, err)
	}
	for code, reason := range map[int64]string{
		503: ReasonUnavailable,
		401: ReasonUnauthorized,
		404: ReasonNotFound,
		429: ReasonRateLimited,
		400: ReasonRejected,
		200: ReasonBadResponse,
		422: parse.ReasonMalformed,
	} {
		status.Store(code)
		_, err := read(t, p, by, data)
		wantFailure(t, err, reason, code != 422)
	}
}

func TestWordBoxesOfAServiceGiveTheRowsOfATable_K4(t *testing.T) {
	var words []serviceWord
	for x, column := range [][]string{{"Grain", "Rye", "Oats"}, {"Sacks", "12", "9"}} {
		for y, text := range column {
			words = append(
				words,
				serviceWord{
					text,
					[]float64{float64(300 * x), float64(40 * y), float64(300*x + 15*len(text)), float64(40*y + 22)},
				},
			)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"text": "Grain Rye Oats Sacks 12 9", "words": words})
	}))
	defer server.Close()
	by := NewService(server.URL, nil, nil, time.Minute)
	defer by.Close()
	if out, err := read(
		t,
		newPool(t),
		by,
		[]byte("GIF89a"+strings.Repeat("\x00", 20)),
	); err != nil ||
		out.Text != "Grain | Sacks\nRye | 12\nOats | 9" {
		t.Errorf("%+v, %v", out, err)
	}
	if got := placedWords(append(words, serviceWord{"Spelt", []float64{1, 2}})); got != nil {
		t.Errorf("with a word that has no box: %v", got)
	}
}

func TestASecondReadingKeepsTheLinesThatItLost_K4(t *testing.T) {
	title := parse.Word{Text: "Harvest", Box: image.Rect(0, 0, 90, 30), Line: 1}
	cell := parse.Word{
		Text: "1,200",
		Box:  image.Rect(0, 50, 40, 60),
		Line: 2,
	}
	again := page{text: []byte("\n1,200"), words: []parse.Word{cell}, lines: 2}
	again.restore(page{words: []parse.Word{title, cell}})
	if string(again.text) != "\n1,200\nHarvest" || len(again.words) != 2 {
		t.Errorf("%q, %v", again.text, again.words)
	}
}

func FuzzTableOfTesseract(f *testing.F) {
	f.Add("4\t1\t1\t1\t1\t0\t0\t0\t9\t9\t-1\t\n5\t1\t1\t1\t1\t1\t0\t0\t9\t9\t96.5\tGrain\n")
	f.Fuzz(func(t *testing.T, table string) {
		if pages := pagesOf(table, 3); len(pages) > 3 {
			t.Errorf("%d pages", len(pages))
		}
	})
}
