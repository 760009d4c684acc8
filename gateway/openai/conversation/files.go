package conversation

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxNameBytes is the limit of an attachment's name and media type.
const maxNameBytes = 255

// filePart is the file of a chat completion's part, or a response's input_file.
type filePart struct {
	Name string `json:"filename"`
	Data string `json:"file_data"`
	ID   string `json:"file_id"`
}

// file is a file in a message.
type file struct {
	id        string // in the Files API
	name      string
	mediaType string
	content   []byte
	text      string // instead of content, if the front end has extracted it
	err       error  // why it has no content; it matters only in the last message
}

// decode accepts a data URL, or plain base64.
func (p filePart) decode() *file {
	f := &file{id: p.ID, name: p.Name}

	data := p.Data
	if url, ok := strings.CutPrefix(data, "data:"); ok {
		f.mediaType, data, _ = strings.Cut(url, ";base64,")
	}

	content, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(data, "=\r\n"))
	if err == nil && len(content) > 0 {
		f.id, f.content = "", content
	} else if f.id == "" {
		f.err = wire.Invalid("file_data",
			"A file needs 'file_data' that is in base64 and not empty, or a 'file_id'. URLs are not fetched.")
	}
	return f
}

// decodePicture returns the picture in an image_url, or nil unless that is a data URL. A chat completion has the URL in
// an object, and a response has it as a string.
func decodePicture(imageURL json.RawMessage) *file {
	var image struct{ URL string }
	if json.Unmarshal(imageURL, &image.URL) != nil {
		_ = json.Unmarshal(imageURL, &image) // anything else has no URL
	}
	if !strings.HasPrefix(image.URL, "data:image/") {
		return nil
	}

	if f := (filePart{Name: "picture", Data: image.URL}).decode(); f.err == nil {
		return f
	}
	return nil
}

func (f *file) attachment(isBestEffort bool) *v1.Attachment {
	return &v1.Attachment{
		Name:       attachmentName(f.name),
		MediaType:  clip.Bytes(f.mediaType, maxNameBytes),
		Content:    f.content,
		Text:       f.text,
		BestEffort: isBestEffort,
	}
}

func attachmentName(name string) string {
	return clip.Middle(cmp.Or(name, "attachment"), maxNameBytes, "…")
}

// LoadFiles reads the files that some messages name by id, as the caller. The latest come first, because the limits of a
// question bound it.
func (a API) LoadFiles(ctx context.Context, messages []Message) {
	filesLeft, bytesLeft := attachment.MaxFiles, attachment.MaxUploadBytes
	for _, m := range slices.Backward(messages) {
		for _, f := range m.Content.files {
			if f.id == "" || filesLeft == 0 {
				continue
			}

			f.err = a.download(ctx, f, bytesLeft)
			f.name = cmp.Or(f.name, f.id)
			filesLeft--
			bytesLeft -= len(f.content)
		}
	}
}

func (a API) download(ctx context.Context, f *file, maxBytes int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := a.files.DownloadFile(ctx, &v1.DownloadFileRequest{Name: "files/" + f.id})
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()

	var content []byte
	for {
		m, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			f.content = content
			return nil
		case err != nil:
			return err
		case m.GetFile().GetSizeBytes() > int64(maxBytes):
			return tooLarge("file_id")
		}

		f.name = cmp.Or(f.name, m.GetFile().GetDisplayName())
		content = append(content, m.GetData()...)
	}
}

func tooLarge(param string) error {
	cause := attachment.TooLargeError()
	err := wire.Invalid(param, cause.Message)
	err.Code = cause.Reason
	return err
}
