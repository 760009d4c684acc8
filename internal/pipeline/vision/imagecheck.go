package vision

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/png"
	"strings"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/pipeline"
)

const errBlind llm.ReplyError = "did not recognize the color of a test image"

// CheckImages returns an error unless the model reads an image. It asks for the image's color, because some
// services drop images silently.
func CheckImages(ctx context.Context, model *llm.Client) error {
	const side = 224 // some models reject tiny images
	green := color.Palette{color.RGBA{G: 160, A: 255}}

	var data bytes.Buffer
	if err := png.Encode(&data, image.NewPaletted(image.Rect(0, 0, side, side), green)); err != nil {
		return err
	}

	messages := llm.NewMessages("This is a connection test.", "Which color is the image? Reply with one English word.")
	square := pipeline.Image{Data: data.Bytes(), MediaType: "image/png", Width: side, Height: side}
	reply, _, err := askAboutImage(ctx, model, messages, square, nil)
	if err == nil && !strings.Contains(strings.ToLower(reply), "green") {
		return errBlind
	}
	return err
}
