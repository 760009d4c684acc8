package sandbox

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/testkit/testsize"
)

// tinyPDF has no cross-reference table; the parser finds its objects.
const tinyPDF = `%PDF-1.4
1 0 obj << /Type /Catalog /Pages 2 0 R >> endobj
2 0 obj << /Type /Pages /Count 1 /Kids [3 0 R] >> endobj
3 0 obj << /Type /Page /Parent 2 0 R /MediaBox [0 0 300 300] /Contents 4 0 R /Resources << /Font << /F1 5 0 R >> >> >> endobj
4 0 obj << /Length 44 >> stream
BT /F1 12 Tf 20 200 Td (Grain is dry) Tj ET 
endstream endobj
5 0 obj << /Type /Font /Subtype /Type1 /BaseFont /Helvetica >> endobj
trailer << /Root 1 0 R >>
`

// TestPDFFitsAWorker compiles the PDF module under the default limits, and takes
// it from the cache directory in a second worker.
func TestPDFFitsAWorker(t *testing.T) {
	if testsize.Race {
		t.Skip("the race detector multiplies what the compiler takes; run it without")
	}
	dir := t.TempDir()
	p := newPool(t, "parse-worker", Config{CacheDir: dir, MaxJobs: 1, PDFModule: NewPDFModule()})
	if got := wantText(t, p, "a.eml", mailWithPDF); !strings.Contains(got, "Grain is dry") {
		t.Errorf("the first PDF, an attachment, is missing from %q", got)
	}
	for range 2 {
		if got := wantText(t, p, "a.pdf", tinyPDF); got != "Grain is dry" {
			t.Errorf("got %q", got)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) == 0 {
		t.Errorf("cache %v, %v", files, err)
	}
	t.Run("a retry resumes OCR where it failed (K4)", func(t *testing.T) { wantOCRToResume(t, p) })
}

func wantOCRToResume(t *testing.T, p *Pool) {
	const picture = "q 40 0 0 40 0 0 cm BI /W 1 /H 1 /BPC 8 /CS /G /F /AHx ID %s> EI Q"
	scan := parsetest.MakePDF("", nil, fmt.Sprintf(picture, "00"), fmt.Sprintf(picture, "80"))
	scan = bytes.ReplaceAll(scan, []byte("612 792"), []byte("050 050"))
	calls := 0
	request := Request{
		Name: "scan.pdf",
		Data: bytes.NewReader(scan),
		Size: int64(len(scan)),
		OCR: recognizer(func(context.Context) ([]parse.Recognized, error) {
			if calls++; calls == 2 {
				return nil, &pipeline.Error{Reason: "OCR_UNAVAILABLE", Retryable: true}
			}
			return []parse.Recognized{{Text: fmt.Sprint("Call ", calls)}}, nil
		}),
	}
	_, err := p.Parse(t.Context(), request)
	if pipeline.ReasonOf(err) != "OCR_UNAVAILABLE" {
		t.Fatal(err)
	}
	if out, err := p.Parse(t.Context(), request); err != nil || out.Text != "Call 1\n\nCall 3" {
		t.Errorf("%+v, %v", out, err)
	}
}

func BenchmarkFirstPDFOfANewWorkerFromTheCache(b *testing.B) {
	dir := b.TempDir()
	parseOne := func() (u usage) {
		p := newPool(b, "parse-worker", Config{CacheDir: dir})
		if _, err := ask(b, p, "a.pdf", tinyPDF); err != nil {
			b.Fatal(err)
		}
		for _, w := range p.idle { // empty if the worker was recycled for its size
			u, _ = usageOf(w.pid())
		}
		_ = p.Close()
		return u
	}
	parseOne() // fills the cache
	var last usage
	for b.Loop() {
		last = parseOne()
	}
	b.ReportMetric(float64(last.private>>20), "MiB-private")
	b.ReportMetric(float64(last.cpu.Milliseconds()), "cpu-ms")
}
