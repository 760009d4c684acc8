package combinations

import (
	"bytes"
	"encoding/base64"
	"image"
	"image/color"
	"image/png"
	"net/http"
	"strings"

	"granary.dev/granary/internal/llm/llmtest"
)

// Some texts are uploaded as a picture, with the marker only in its pixels. What routes and the store have of such a
// text comes from the LLM's description, or from an image.

// A picture has a gray stripe for each letter of its marker.
const (
	markerLetters = 11
	stripeWidth   = 24
	pictureHeight = 160
	grayStep      = 9 // between two letters; a JPEG encoder changes a gray by less than half of it
)

// imagesInPrompts is recorded like a route that has returned a marker.
const imagesInPrompts = "images in prompts"

// isPictured selects about half of the texts, without drawing from the sequence's random numbers.
func (t *text) isPictured() bool { return t.marker[2]%2 == 0 }

// illustrated returns a Markdown document whose picture shows the text.
func (env *testEnv) illustrated(t *text) string {
	picture := image.NewGray(image.Rect(0, 0, markerLetters*stripeWidth, pictureHeight))
	for i := range picture.Pix {
		letter := t.marker[i%picture.Stride/stripeWidth]
		picture.Pix[i] = (letter - 'a') * grayStep
	}

	var data bytes.Buffer
	env.check(nil, png.Encode(&data, picture))
	return "![The scanned cover](data:image/png;base64," + base64.StdEncoding.EncodeToString(data.Bytes()) + ")\n"
}

// markerOfPicture reads the marker of a picture.
func markerOfPicture(picture image.Image) string {
	size := picture.Bounds().Size()

	marker := make([]byte, markerLetters)
	for i := range marker {
		middle := picture.At((2*i+1)*size.X/(2*markerLetters), size.Y/2)
		gray := color.GrayModel.Convert(middle).(color.Gray).Y
		marker[i] = 'a' + byte((int(gray)+grayStep/2)/grayStep)
	}
	return string(marker)
}

func asksForDescription(q llmtest.Request) bool {
	return strings.HasPrefix(q.Messages[0].Content, "You describe a picture")
}

// describePicture is an LLM that reads the text from a picture.
func describePicture(w http.ResponseWriter, q llmtest.Request) {
	llmtest.Whole(w, (&text{marker: markerOfPicture(q.Images()[0])}).content())
}
