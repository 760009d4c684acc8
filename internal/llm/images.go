package llm

import (
	"encoding/base64"

	"granary.dev/granary/internal/pipeline"
)

// Image is an encoded picture.
type Image = pipeline.Image

// ImageSize is the longest side of the images that a model should get, in pixels. The labels of a chart that spans
// a page are legible at this size, and hosted services do not scale it down by much.
const ImageSize = 1280

// Attachment is an image in a user message.
type Attachment struct {
	Label string // the text before it; may be empty
	Image Image
}

func (a Attachment) dataURL() string {
	return "data:" + a.Image.MediaType + ";base64," + base64.StdEncoding.EncodeToString(a.Image.Data)
}

// ImageTokens estimates the input tokens of an image. OpenAI's newer models count one for each patch of 32 by 32
// pixels.
func ImageTokens(width, height int) int {
	const patch = 32
	return ((width + patch - 1) / patch) * ((height + patch - 1) / patch)
}

// imageSizes returns the estimated tokens of a request's images, and their size in the request's body.
func (r Request) imageSizes() (tokens, encodedBytes int) {
	for _, m := range r.Messages {
		for _, a := range m.Attachments {
			tokens += ImageTokens(a.Image.Width, a.Image.Height)
			encodedBytes += base64.StdEncoding.EncodedLen(len(a.Image.Data))
		}
	}
	return tokens, encodedBytes
}
