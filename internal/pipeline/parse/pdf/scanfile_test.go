package pdf

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/png"
	"io"
	"slices"
	"testing"

	"golang.org/x/image/bmp"
	"golang.org/x/image/tiff"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// shadedTable has a rule, white strokes on a dark band, and a large letter H.
func shadedTable() *image.Gray {
	grey := image.NewGray(image.Rect(0, 0, 200, 120))
	fill := func(shade uint8, x, y, width, height int) {
		draw.Draw(
			grey,
			image.Rect(x, y, x+width, y+height),
			image.NewUniform(color.Gray{Y: shade}),
			image.Point{},
			draw.Src,
		)
	}
	fill(255, 0, 0, 200, 120)
	fill(60, 10, 10, 180, 30)
	for x := 30; x < 90; x += 10 {
		fill(255, x, 18, 2, 14)
	}
	fill(0, 10, 50, 180, 1)
	fill(0, 10, 60, 15, 55)
	fill(0, 40, 60, 15, 55)
	fill(0, 10, 80, 45, 12)
	return grey
}

func TestRulesAndShadingAreRemovedBeforeOCR_K4(t *testing.T) {
	for name, encode := range map[string]func(io.Writer, image.Image) error{
		"png": png.Encode, "bmp": bmp.Encode,
		"gif":  func(w io.Writer, m image.Image) error { return gif.Encode(w, m, &gif.Options{Drawer: draw.Src}) },
		"tiff": func(w io.Writer, m image.Image) error { return tiff.Encode(w, m, nil) },
	} {
		var file bytes.Buffer
		if err := encode(&file, shadedTable()); err != nil {
			t.Fatal(err)
		}
		var dark []bool
		p, err := withOCR(t, file.Bytes(), func(p core.Picture) ([]core.Recognized, error) {
			sent, err := png.Decode(bytes.NewReader(p.Data))
			for _, at := range []image.Point{{150, 25}, {30, 25}, {100, 50}, {15, 70}} { // band, stroke, rule, letter
				dark = append(dark, err == nil && color.GrayModel.Convert(sent.At(at.X, at.Y)).(color.Gray).Y < 128)
			}
			return []core.Recognized{{Text: "Rye"}}, nil
		})
		if err != nil || len(p.Warnings) > 0 || !slices.Equal(dark, []bool{false, true, false, true}) {
			t.Errorf("%s: dark at %v: %+v, %v", name, dark, p, err)
		}
	}
}

func TestTheRulesOfATiltedScanAreErased_K4(t *testing.T) {
	for _, slope := range []float64{-0.1, 0.05} {
		page := whitePage(image.Pt(400, 300))
		for y := 60; y < 240; y += 40 {
			for x := 20; x < 380; x++ {
				top := y + int(slope*float64(x))
				draw.Draw(page, image.Rect(x, top, x+1, top+2), image.Black, image.Point{}, draw.Src)
			}
		}
		prepared, err := scanOfImage(page, nil)
		if err != nil {
			t.Fatal(err)
		}
		if left := decodeFile(prepared.data).(*image.Gray); len(prepared.rules) < 5 || slices.Min(left.Pix) < 100 {
			t.Errorf("slope %v: %d rules, and a pixel of shade %d is left",
				slope, len(prepared.rules), slices.Min(left.Pix))
		}
	}
}

func TestRuledRowsThatOCRSkipsAreAWarning_K4(t *testing.T) {
	page := whitePage(image.Pt(300, 200))
	words := []core.Word{{Text: "Stock", Box: image.Rect(30, 5, 90, 20)}}
	for y := 30; y < 190; y += 40 {
		ink := []image.Rectangle{image.Rect(20, y, 280, y+2), image.Rect(20, y+4, 280, y+6)} // a double rule
		for x := 30; x < 150; x += 8 {
			ink = append(ink, image.Rect(x, y+15, x+2, y+29))
		}
		for _, r := range ink {
			draw.Draw(page, r, image.Black, image.Point{}, draw.Src)
		}
		words = append(words, core.Word{Text: "Lamps", Box: image.Rect(30, y+15, 150, y+29), Line: y})
	}
	var file bytes.Buffer
	if err := tiff.Encode(&file, page, nil); err != nil {
		t.Fatal(err)
	}
	for warnings, found := range [][]core.Word{words, words[:1]} {
		p, err := withOCR(t, file.Bytes(), func(core.Picture) ([]core.Recognized, error) {
			return []core.Recognized{{Text: "Stock", Words: found}}, nil
		})
		if err != nil || len(p.Warnings) != warnings {
			t.Errorf("with %d words: %+v, %v", len(found), p, err)
		}
	}
}

func TestASidewaysScanKeepsTheLinesOfOCR_K4(t *testing.T) {
	words := []core.Word{{Text: "Carpets", Box: image.Rect(10, 300, 35, 400)}, {
		Text: "West",
		Box:  image.Rect(10, 200, 35, 280),
	}}
	if lines := placedLines(words, nil); lines != nil {
		t.Errorf("the words were arranged as %+v", lines)
	}
}

func FuzzClean(f *testing.F) {
	f.Add(shadedTable().Pix, uint8(200))
	f.Fuzz(func(t *testing.T, pixels []byte, width uint8) {
		if width == 0 {
			return
		}
		grey := &image.Gray{
			Pix:    slices.Clone(pixels),
			Stride: int(width),
			Rect:   image.Rect(0, 0, int(width), len(pixels)/int(width)),
		}
		grey, _ = deskew(grey)
		for _, rule := range clean(grey, 150) {
			if !rule.In(grey.Rect) {
				t.Errorf("rule %v is outside of %v", rule, grey.Rect)
			}
		}
	})
}
