package pdf

import (
	"bytes"
	"context"
	"image"
	"image/png"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

type recognizerFunc func(core.Picture) ([]core.Recognized, error)

func (f recognizerFunc) Recognize(_ context.Context, p core.Picture) ([]core.Recognized, error) {
	return f(p)
}

// tiffOfTwoPages has two directories without entries.
const tiffOfTwoPages = "II*\x00\x08\x00\x00\x00\x00\x00\x0E\x00\x00\x00\x00\x00\x00\x00\x00\x00"

func withOCR(t *testing.T, data []byte, f recognizerFunc) (*pipeline.Parsed, error) {
	t.Helper()
	in := core.FromBytes("scan", "", data)
	in.OCR = f
	out, err := parsetest.Parser.Parse(t.Context(), in)
	if err == nil {
		err = core.Check(out)
	}
	return out, err
}

func TestImagesAreDetectedByContentAndNeedOCR_K4(t *testing.T) {
	rest := strings.Repeat("\x00", 20)
	for head, want := range map[string]string{
		"\x89PNG\r\n\x1A\n":  "image/png",
		"\xFF\xD8\xFF\xE0":   "image/jpeg",
		tiffOfTwoPages:       core.TypeTIFF,
		"GIF89a":             "image/gif",
		"RIFF1234WEBPVP8L":   "image/webp",
		"BM123456789012\x28": "image/bmp",
	} {
		_, err := parsetest.Parser.Parse(t.Context(), core.FromBytes("a.txt", "", []byte(head+rest)))
		if got := core.PictureType([]byte(head + rest)); got != want ||
			pipeline.ReasonOf(err) != core.ReasonUnsupported || !strings.Contains(err.Error(), "tesseract") {
			t.Errorf("%s is %q: %v", want, got, err)
		}
	}
	for _, text := range []string{"BM", "BMW builds cars in Munich", "GIF89a is a format for pictures"} {
		if got := core.PictureType([]byte(text)); got != "" {
			t.Errorf("%q is %s", text, got)
		}
	}
}

func TestPagesOfAPictureAreRecognised_K4(t *testing.T) {
	p, err := withOCR(t, []byte(tiffOfTwoPages), func(p core.Picture) ([]core.Recognized, error) {
		return []core.Recognized{{Text: "Grain is deliv-\nered dry.\n\nRye 7\nOats 3\n"}, {Text: "Blurred", Doubtful: true}}[:p.Pages], nil
	})
	if err != nil {
		t.Fatal(err)
	}
	parsetest.WantOutline(t, p, "p@1 Grain is delivered dry.\np@1 Rye 7⏎Oats 3\np@2 Blurred")
	if p.MediaType != core.TypeTIFF || p.Metadata["ocr"] != "pages 1-2" || len(p.Warnings) != 2 ||
		!strings.Contains(p.Warnings[0], "confidence is low on page 2") ||
		p.Warnings[1] != warnNotCleaned {
		t.Errorf("%+v", p)
	}
}

func TestScannedPagesOfAPDFAreRecognisedAsLongAsThereIsTime_K4(t *testing.T) {
	asked := 0
	stamp := pdfLines(20, "Received in May")
	scan := pdfSample{
		pages: []string{pdfLines(300, "Typed."), pdfScan() + stamp, pdfPicture, pdfPicture, pdfPicture},
	}.bytes()
	p, err := withOCR(t, scan, func(p core.Picture) ([]core.Recognized, error) {
		if c, err := png.DecodeConfig(bytes.NewReader(p.Data)); err != nil || c.Width != 400*scanDPI/72 {
			t.Errorf("%+v, %v", c, err)
		}
		switch asked++; asked {
		case 1:
			return []core.Recognized{{Text: "Scanned.\n\nReceived in May"}}, nil
		case 2:
			return nil, core.Failf(core.ReasonMalformed, "it is odd")
		}
		return nil, core.Failf(core.OCRTimeUsedUp, "late")
	})
	if err != nil {
		t.Fatal(err)
	}
	parsetest.WantOutline(t, p, "p@1 Typed.\np@2 Received in May\np@2 Scanned.")
	want := []string{
		"OCR failed on page 3: it is odd",
		"the OCR time limit (ocr.document_time) was reached before pages 4-5; split the file",
	}
	if asked != 3 || !slices.Equal(p.Warnings, want) {
		t.Errorf("asked %d times: %q", asked, p.Warnings)
	}
	away := &pipeline.Error{Reason: "OCR_UNAVAILABLE", Retryable: true}
	if _, err := withOCR(
		t,
		scan,
		func(core.Picture) ([]core.Recognized, error) { return nil, away },
	); pipeline.ReasonOf(
		err,
	) != away.Reason {
		t.Errorf("while the service is unavailable: %v", err)
	}
}

func FuzzPicture(f *testing.F) {
	f.Add([]byte(tiffOfTwoPages), "a-\nb\n\n- c")
	f.Fuzz(func(t *testing.T, data []byte, text string) {
		if core.PictureType(data) == "" {
			return
		}
		_, err := withOCR(t, data, func(core.Picture) ([]core.Recognized, error) {
			return []core.Recognized{{Text: text}}, nil
		})
		if reason := pipeline.ReasonOf(err); err != nil && (reason == "INTERNAL" || reason == core.ReasonCrashed) {
			t.Fatal(err)
		}
	})
}

func TestPicturesBesideTextAreReadOrReported_K4(t *testing.T) {
	picture := parsetest.DrawPicture(parsetest.Scan(320, 96), 20, 200, 240, 72)
	page := pdfSample{pages: []string{pdfLines(300,
		"Our prices:") + pdfLines(150, "They include tax.") + picture}}.bytes()
	if p := parsetest.MustParse(t, "a.pdf", "", page); len(p.Warnings) != 1 || !strings.HasPrefix(p.Warnings[0],
		"text in the images on page 1") {
		t.Errorf("without OCR: %q", p.Warnings)
	}
	for doubtful, want := range map[bool]string{false: "Our prices:\n\nRye costs 7\n\nThey include tax.", true: "Our prices:\n\n[Figure]\n\nThey include tax."} {
		p, err := withOCR(t, page, func(p core.Picture) ([]core.Recognized, error) {
			if c, err := png.DecodeConfig(bytes.NewReader(p.Data)); err != nil ||
				c.Width/10 != 100 && c.Width/10 != 99 {
				t.Errorf("OCR got %+v, want the picture alone: %v", c, err)
			}
			return []core.Recognized{{Text: "Rye costs 7", Doubtful: doubtful}}, nil
		})
		if err != nil || p.Text != want || (len(p.Warnings) > 0) != doubtful {
			t.Errorf("%+v, %v", p, err)
		}
	}
}

func FuzzRecognizedWords(f *testing.F) {
	f.Add([]byte{0, 10, 10, 40, 12, 0, 120, 10, 30, 12, 1, 10, 30, 40, 12, 1, 120, 30, 30, 12})
	f.Fuzz(func(t *testing.T, places []byte) {
		var words []core.Word
		for b := range slices.Chunk(places[:len(places)/5*5], 5) {
			at := image.Pt(int(b[1]), int(b[2]))
			words = append(words, core.Word{
				Text: []string{"Rye", "12", "|", ".......", "$"}[b[3]%5],
				Line: int(b[0]),
				Box:  image.Rectangle{Min: at, Max: at.Add(image.Pt(int(b[3]), int(b[4])))},
			})
		}
		if _, err := withOCR(
			t,
			[]byte(tiffOfTwoPages),
			func(core.Picture) ([]core.Recognized, error) { return []core.Recognized{{Words: words}}, nil },
		); err != nil {
			t.Fatal(err)
		}
	})
}
