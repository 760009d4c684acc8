package parsetest

import (
	"bytes"
	"fmt"
	"image"
	"image/draw"
	"image/png"
	"math/rand/v2"
	"strings"

	"golang.org/x/image/font"
	"golang.org/x/image/font/basicfont"
	"golang.org/x/image/math/fixed"
)

// Print returns a white picture with lines of text, from a fifth of its height downwards.
func Print(width, height int, lines ...string) *image.Gray {
	out := image.NewGray(image.Rect(0, 0, width, height))
	draw.Draw(out, out.Rect, image.White, image.Point{}, draw.Src)

	pen := font.Drawer{Dst: out, Src: image.Black, Face: basicfont.Face7x13}
	for i, line := range lines {
		pen.Dot = fixed.P(30, height/5+18*i)
		pen.DrawString(line)
	}
	return out
}

// Scan returns a picture with ten lines of text.
func Scan(width, height int) *image.Gray {
	return Print(width, height, strings.Split(strings.Repeat("Barley and oats keep a season when dry\n", 10), "\n")...)
}

// Photo returns a picture with much detail and no text.
func Photo(width, height int) *image.Gray {
	out := image.NewGray(image.Rect(0, 0, width, height))
	random := rand.New(rand.NewPCG(1, 2))
	for i := range out.Pix {
		out.Pix[i] = byte(i%width*100/width + random.IntN(150))
	}
	return out
}

// PNG encodes a picture.
func PNG(picture image.Image) string {
	var out bytes.Buffer
	_ = png.Encode(&out, picture) // a buffer cannot fail
	return out.String()
}

// DrawPicture returns the content of a PDF page that shows a picture at a place, in points.
func DrawPicture(picture *image.Gray, left, bottom, width, height int) string {
	size := picture.Rect.Size()
	return fmt.Sprintf("q %d 0 0 %d %d %d cm BI /W %d /H %d /BPC 8 /CS /G /F /AHx ID %X> EI Q\n",
		width, height, left, bottom, size.X, size.Y, picture.Pix[:size.X*size.Y])
}
