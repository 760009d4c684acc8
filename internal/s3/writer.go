package s3

import (
	"context"
	"crypto/md5"
	"encoding/xml"
	"errors"
	"hash"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
)

// An upload can have 10,000 parts of up to 5 GiB, and Cloudflare R2 requires all but the last to have one size.
// Parts therefore grow only as a last resort, when an upload has nearly used them up.
const (
	plannedParts     = 2500 // for the expected size, so that the object can be several times larger
	uniformParts     = 9000
	partsPerDoubling = 100
	maxPartSize      = 4 << 30
)

// Spool is a temporary file that is deleted when it is closed, and on Unix also when the process dies.
type Spool struct{ *os.File }

// NewSpool creates a temporary file in the client's spool directory.
func (c *Client) NewSpool() (Spool, error) {
	f, err := os.CreateTemp(c.cfg.SpoolDir, "granary-part-")
	if err == nil {
		_ = os.Remove(f.Name()) // fails on Windows, where Close removes it
	}
	return Spool{f}, err
}

// Close implements io.Closer.
func (s Spool) Close() error {
	defer func() { _ = os.Remove(s.Name()) }() // usually removed already
	return s.File.Close()
}

// Writer uploads an object of unknown size. It collects each part in a temporary file, so it needs
// almost no memory and can retry. Errors of that file are *fs.PathError. After any error, call Abort.
type Writer struct {
	c        *Client
	ctx      context.Context
	upload   Upload // gets its ID when the first part is sent
	parts    []completedPart
	partSize int64
	spool    Spool
	spooled  int64
	md5      hash.Hash
	ended    bool
}

type completedPart struct {
	PartNumber int
	ETag       string
}

// NewWriter starts an object. Nothing is visible before Commit.
func (c *Client) NewWriter(ctx context.Context, key string) (*Writer, error) {
	spool, err := c.NewSpool()
	if err != nil {
		return nil, err
	}
	return &Writer{
		c:        c,
		ctx:      ctx,
		upload:   Upload{Key: key},
		partSize: c.cfg.PartSize,
		spool:    spool,
		md5:      md5.New(),
	}, nil
}

// ExpectSize chooses a part size that suits an object of about size bytes. It has no effect once a part was sent.
func (w *Writer) ExpectSize(size int64) {
	if len(w.parts) == 0 {
		w.partSize = max(w.partSize, min(size/plannedParts, maxPartSize))
	}
}

func (w *Writer) currentPartSize() int64 {
	if len(w.parts) < uniformParts {
		return w.partSize
	}
	doublings := 1 + (len(w.parts)-uniformParts)/partsPerDoubling
	return min(w.partSize<<doublings, maxPartSize)
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		capacity := w.currentPartSize() - w.spooled
		if capacity == 0 {
			err = w.sendPart(w.ctx)
			continue
		}

		chunk := p[written:]
		chunk = chunk[:min(capacity, int64(len(chunk)))]
		var n int
		n, err = w.spool.WriteAt(chunk, w.spooled)
		w.md5.Write(chunk[:n])
		written += n
		w.spooled += int64(n)
	}
	return written, err
}

func (w *Writer) putSpool(ctx context.Context, query url.Values) (http.Header, error) {
	_, header, err := w.c.call(ctx, request{
		method: http.MethodPut,
		key:    w.upload.Key,
		query:  query,
		body:   io.NewSectionReader(w.spool, 0, w.spooled),
		md5:    w.md5.Sum(nil),
	})
	return header, err
}

func (w *Writer) sendPart(ctx context.Context) error {
	if w.upload.ID == "" {
		var started struct {
			ID string `xml:"UploadId"`
		}
		if err := w.c.callXML(
			ctx,
			request{method: http.MethodPost, key: w.upload.Key, query: url.Values{"uploads": {""}}},
			&started,
		); err != nil {
			return err
		}
		if w.upload.ID = started.ID; started.ID == "" {
			return errMalformed
		}
	}
	number := len(w.parts) + 1
	header, err := w.putSpool(ctx, url.Values{"partNumber": {strconv.Itoa(number)}, "uploadId": {w.upload.ID}})
	if err != nil {
		return err
	}
	w.parts, w.spooled = append(w.parts, completedPart{PartNumber: number, ETag: header.Get("ETag")}), 0
	w.md5.Reset()
	return nil
}

// Commit sends the rest and makes the object visible. After an error, the object may exist.
func (w *Writer) Commit(ctx context.Context) (err error) {
	if w.upload.ID == "" {
		_, err = w.putSpool(ctx, nil)
	} else if err = w.sendPart(ctx); err == nil {
		err = w.complete(ctx)
	}
	if err == nil {
		w.ended = true
		_ = w.spool.Close() // its bytes are in the bucket
	}
	return err
}

func (w *Writer) complete(ctx context.Context) error {
	body, err := xml.Marshal(struct {
		XMLName xml.Name `xml:"CompleteMultipartUpload"`
		Part    []completedPart
	}{Part: w.parts})
	if err != nil {
		return err
	}
	var result struct {
		XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
	}
	r := request{method: http.MethodPost, key: w.upload.Key, query: url.Values{"uploadId": {w.upload.ID}}}
	return w.c.callXML(ctx, r.withBody(body), &result)
}

// Abort discards the upload. It does nothing after Commit has succeeded.
func (w *Writer) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	err := w.spool.Close()
	if w.upload.ID == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.ctx), abortTimeout)
	defer cancel()
	return errors.Join(err, w.c.AbortUpload(ctx, w.upload))
}
