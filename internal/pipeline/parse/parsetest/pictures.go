package parsetest

import (
	"bytes"
	"image"
	"image/png"
	"testing"
)

// MakePNG returns a gray picture. Pictures of different sizes differ in their bytes.
func MakePNG(t testing.TB, width, height int) string {
	t.Helper()
	var out bytes.Buffer
	if err := png.Encode(&out, image.NewGray(image.Rect(0, 0, width, height))); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
