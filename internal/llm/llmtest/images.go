package llmtest

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	_ "image/jpeg" // for image.Decode
	"image/png"
	"net/http"
	"strings"
)

// Image is an image of a message.
type Image struct {
	image.Image
	Data []byte
}

// errInvalidImage is a request that OpenAI's API reference does not allow.
var errInvalidImage = errors.New("invalid image")

// UnmarshalJSON implements json.Unmarshaler. Content that is a list of parts becomes the lines of Content, and
// Images.
func (m *Message) UnmarshalJSON(data []byte) error {
	type plain Message
	raw := struct {
		*plain
		Content json.RawMessage
	}{plain: (*plain)(m)}
	if err := json.Unmarshal(data, &raw); err != nil || raw.Content == nil {
		return err
	}
	if raw.Content[0] != '[' {
		return json.Unmarshal(raw.Content, &m.Content)
	}

	var parts []struct {
		Type, Text string
		ImageURL   struct{ URL string } `json:"image_url"`
	}
	if err := json.Unmarshal(raw.Content, &parts); err != nil {
		return err
	}

	for _, p := range parts {
		if p.Type == "text" {
			m.Content += p.Text + "\n"
			continue
		}
		if p.Type != "image_url" || m.Role != "user" {
			return fmt.Errorf("%w: a part of type %s in a message of role %s", errInvalidImage, p.Type, m.Role)
		}

		decoded, err := decodeDataURL(p.ImageURL.URL)
		if err != nil {
			return fmt.Errorf("%w: %w", errInvalidImage, err)
		}
		m.Images = append(m.Images, decoded)
	}
	return nil
}

func decodeDataURL(url string) (Image, error) {
	header, encoded, _ := strings.Cut(url, ";base64,")
	data, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return Image{}, err
	}

	decoded, format, err := image.Decode(bytes.NewReader(data))
	if err == nil && header != "data:image/"+format {
		err = fmt.Errorf("%s data has the header %.40q", format, header)
	}
	return Image{Image: decoded, Data: data}, err
}

// Images returns the images of all messages.
func (r Request) Images() (images []Image) {
	for _, m := range r.Messages {
		images = append(images, m.Images...)
	}
	return images
}

// RejectImages responds as a service does whose model has no vision. Most use the status 400.
func RejectImages(w http.ResponseWriter, status int) {
	http.Error(
		w,
		`{"error":{"message":"This model does not support image input.","type":"invalid_request_error"}}`,
		status,
	)
}

// PNG returns a black image that is 64 pixels high, which tests recognize by its width.
func PNG(width int) []byte {
	var data bytes.Buffer
	_ = png.Encode(&data, image.NewGray(image.Rect(0, 0, width, 64))) // a buffer cannot fail
	return data.Bytes()
}
