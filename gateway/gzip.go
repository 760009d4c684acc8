package gateway

import (
	"bytes"
	"io"
	"sync"

	"connectrpc.com/connect/v2/connectgzip"
	"github.com/klauspost/compress/gzip"
)

// fastGzip compresses in a quarter of the standard library's time, to a few percent more bytes. It compresses a cached
// response only once.
type fastGzip struct {
	*connectgzip.Compressor // decompresses requests
	cache                   *responseCache
	writers                 sync.Pool
}

func newFastGzip(a *responseCache) *fastGzip {
	return &fastGzip{Compressor: connectgzip.New(), cache: a}
}

// Compress implements connect.Compressor.
func (g *fastGzip) Compress(dst io.Writer) (io.WriteCloser, error) {
	return &gzipWriter{dst: dst, from: g}, nil
}

// writer takes a writer from the pool.
func (g *fastGzip) writer(dst io.Writer) (*gzip.Writer, error) {
	if w, ok := g.writers.Get().(*gzip.Writer); ok {
		w.Reset(dst)
		return w, nil
	}
	return gzip.NewWriterLevel(dst, gzip.BestSpeed)
}

// compress returns a cached response as a complete gzip member.
func (g *fastGzip) compress(a *cachedResponse) ([]byte, error) {
	if p := a.compressed.Load(); p != nil {
		return *p, nil
	}
	var b bytes.Buffer
	w, err := g.writer(&b)
	if err != nil {
		return nil, err
	}
	defer g.writers.Put(w)
	if _, err := w.Write(*a.encoded.Load()); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	p := b.Bytes()
	if a.compressed.CompareAndSwap(nil, &p) {
		g.cache.bytes.Add(int64(len(p)))
	}
	return p, nil
}

// gzipWriter compresses one message. Close, which is called once, returns its writer to the pool.
type gzipWriter struct {
	dst   io.Writer
	from  *fastGzip
	w     *gzip.Writer // nil until needed
	wrote bool
}

// Write implements io.Writer. A cached response is a complete gzip member, which others may follow.
func (w *gzipWriter) Write(p []byte) (int, error) {
	if w.w == nil {
		if a := w.from.cache.find(p); a != nil {
			packed, err := w.from.compress(a)
			if err != nil {
				return 0, err
			}
			w.wrote = true
			if _, err := w.dst.Write(packed); err != nil {
				return 0, err
			}
			return len(p), nil
		}
		if err := w.begin(); err != nil {
			return 0, err
		}
	}
	return w.w.Write(p)
}

func (w *gzipWriter) begin() (err error) {
	w.w, err = w.from.writer(w.dst)
	return err
}

// Close implements io.Closer.
func (w *gzipWriter) Close() error {
	if w.w == nil {
		if w.wrote {
			return nil
		}
		if err := w.begin(); err != nil { // an empty message needs a gzip member too
			return err
		}
	}
	err := w.w.Close()
	w.from.writers.Put(w.w)
	w.w = nil
	w.wrote = true
	return err
}
