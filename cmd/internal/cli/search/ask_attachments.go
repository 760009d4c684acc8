package search

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/domain/attachment"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// readAttachments reads the files of --attach. It reads no more than a server accepts.
func readAttachments(paths []string, stdin io.Reader) (out []*granaryv1.Attachment, _ error) {
	left := int64(attachment.MaxUploadBytes)
	for _, path := range paths {
		file, err := readAttachment(path, stdin, left+1)
		if err != nil {
			return nil, err
		}

		if left -= int64(len(file.GetContent())); left < 0 {
			return nil, fmt.Errorf("cannot attach %s: the files of a question can have %d MiB in all",
				path, attachment.MaxUploadBytes>>20)
		}
		out = append(out, file)
	}
	return out, nil
}

func readAttachment(path string, stdin io.Reader, maxBytes int64) (*granaryv1.Attachment, error) {
	name, from := "stdin", stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		name, from = filepath.Base(path), file
	}

	content, err := io.ReadAll(io.LimitReader(from, maxBytes))
	return &granaryv1.Attachment{Name: name, Content: content}, err
}
