package sandbox

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// checksumOCR reads each picture as its checksum.
type checksumOCR struct{ calls int }

func (o *checksumOCR) Recognize(_ context.Context, p parse.Picture) ([]parse.Recognized, error) {
	o.calls++
	sum := crc32.ChecksumIEEE(p.Data)
	return []parse.Recognized{{Text: fmt.Sprintf("Lot %x is dry.", sum), Doubtful: sum%2 == 0}}, nil
}

func TestAScanThatIsReadInPartsHasTheSameText_A10(t *testing.T) {
	p := newPool(t, "parse-worker", Config{})
	read := func(pages uint32, plan pipeline.ScanPlan, wantCalls int) *pipeline.Parsed {
		t.Helper()

		file, engine := bytes.NewReader(blankTIFF(pages)), new(checksumOCR)
		out, err := p.Parse(t.Context(), Request{Data: file, Size: file.Size(), OCR: engine, Scan: plan})
		if err != nil || engine.calls != wantCalls {
			t.Fatalf("%d calls of OCR, want %d; error %v", engine.calls, wantCalls, err)
		}
		return out
	}

	if short := read(7, pipeline.ScanPlan{MaySplit: true}, 7); short.ScanPart != nil {
		t.Error("a short scan was split")
	}

	// Pages 3 and 9 are left to the last parse.
	first := read(9, pipeline.ScanPlan{MaySplit: true}, 2)
	middle := read(9, pipeline.ScanPlan{FirstPage: 4, LastPage: 8}, 5)
	known := first.ScanPart.ScanReadings
	maps.Copy(known.ByPicture, middle.ScanPart.ByPicture)
	got, want := read(9, pipeline.ScanPlan{Known: known}, 2), read(9, pipeline.ScanPlan{}, 9)

	// Each parse returns the results of its own calls of OCR.
	got.OCRResults.Merge(first.OCRResults)
	got.OCRResults.Merge(middle.OCRResults)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	known.OCRTime = p.OCRTime()
	read(9, pipeline.ScanPlan{Known: known}, 0)
}
