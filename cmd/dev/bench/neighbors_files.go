package main

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	scanPages      = 40
	largeFileBytes = 3 << 20
	filePoll       = 250 * time.Millisecond
)

// scannedBook is a PDF without a text layer. Its pages differ, or OCR would read only one.
var scannedBook = sync.OnceValue(func() []byte {
	const side = 200

	var pages []string
	for page := range scanPages {
		lines := slices.Repeat([]string{fmt.Sprint("Barley in silo ", page)}, 8)
		pages = append(pages, parsetest.DrawPicture(parsetest.Print(side, side, lines...), 0, 0, 2*side, 2*side))
	}
	return parsetest.MakePDF("", nil, pages...)
})

// brochure is a large Word file with little text, so that its cost is that of the upload.
var brochure = sync.OnceValues(func() ([]byte, error) {
	const body = `<w:document xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main">` +
		`<w:body><w:p><w:r><w:t>Our new range</w:t></w:r></w:p></w:body></w:document>`

	var file bytes.Buffer
	archive := zip.NewWriter(&file)
	for name, content := range map[string]io.Reader{
		"[Content_Types].xml":    bytes.NewBufferString("<Types/>"),
		"word/document.xml":      bytes.NewBufferString(body),
		"word/fonts/font1.odttf": io.LimitReader(rand.Reader, largeFileBytes),
	} {
		w, err := archive.Create(name)
		if err != nil {
			return nil, err
		}
		if _, err := io.Copy(w, content); err != nil {
			return nil, err
		}
	}

	err := archive.Close()
	return file.Bytes(), err
})

func (t *noisyTenant) uploadScan(ctx context.Context, n int) error {
	return t.processFile(ctx, n, scannedBook())
}

func (t *noisyTenant) uploadLargeFile(ctx context.Context, n int) error {
	data, err := brochure()
	if err != nil {
		return err
	}
	return t.processFile(ctx, n, data)
}

// processFile uploads a file, and deletes it when it is ready or the measurement is over.
func (t *noisyTenant) processFile(ctx context.Context, n int, data []byte) error {
	request := &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: t.kb, DocumentId: fmt.Sprint("d", n)},
		Source: &granaryv1.CreateDocumentRequest_Data{Data: data},
	}
	if err := t.call(ctx, "DocumentService/CreateDocument", request, nil); err != nil {
		return err
	}

	err := poll(ctx, filePoll, func() (bool, error) {
		var res granaryv1.GetDocumentResponse
		err := t.call(ctx, "DocumentService/GetDocument", &granaryv1.GetDocumentRequest{Name: t.documentName(n)}, &res)

		d := res.GetDocument()
		state := d.GetState()
		if state == granaryv1.DocumentState_DOCUMENT_STATE_FAILED ||
			state == granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY {
			err = fmt.Errorf("a file has no text: %v %q", d.GetError(), d.GetWarnings())
		}
		return state == granaryv1.DocumentState_DOCUMENT_STATE_READY || t.isOver.Load(), err
	})
	return errors.Join(err, t.remove(ctx, n))
}
