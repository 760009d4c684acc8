package httpcompat

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/inprocess"
)

const (
	// maxText exceeds every method's limit for a stream message, so a longer one is truncated and then rejected for its
	// length.
	maxText = 4 << 20
	// endOfStream marks the frame with a stream's final status.
	endOfStream = 2
)

// lines serves a stream to clients without framing. The request is a sequence of JSON values, and the response has one
// per line.
func (m *Mux) lines(w http.ResponseWriter, r *http.Request, spec connect.Spec, next http.Handler) {
	framed := r.Clone(r.Context())
	framed.Header.Set("Content-Type", "application/connect+json")
	framed.Header.Del("Connect-Content-Encoding")
	framed.Header.Del("Connect-Accept-Encoding")
	framed.ContentLength = -1
	in := &limited{Reader: r.Body}
	framed.Body = &frames{
		Closer: r.Body,
		in:     in,
		texts:  json.NewDecoder(in),
		many:   spec.StreamType&connect.StreamTypeClient != 0,
	}
	next.ServeHTTP(&texts{ResponseWriter: w, many: spec.StreamType&connect.StreamTypeServer != 0}, framed)
}

// frames wraps each JSON value in a Connect frame.
type frames struct {
	io.Closer
	in    *limited
	texts *json.Decoder
	many  bool // the method is client-streaming
	ended bool
	rest  []byte // of a frame
}

// Read implements io.Reader.
func (f *frames) Read(p []byte) (int, error) {
	if len(f.rest) == 0 {
		text, err := f.next()
		if err != nil {
			return 0, err
		}
		f.rest = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(text))), text...)
	}
	n := copy(p, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

// next returns one message. Invalid input is passed on, because the API has the clearer error.
func (f *frames) next() ([]byte, error) {
	if f.ended {
		return nil, io.EOF
	}
	f.in.left = maxText
	if !f.many {
		f.ended = true
		text, err := io.ReadAll(f.in)
		if err != nil && !errors.Is(err, errLong) {
			return nil, err
		}
		return text, nil
	}
	var text json.RawMessage
	err := f.texts.Decode(&text)
	if err == nil {
		return text, nil
	}
	f.ended = true
	_, wrong := errors.AsType[*json.SyntaxError](err)
	if !wrong && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, errLong) {
		return nil, err
	}
	return io.ReadAll(f.texts.Buffered())
}

var errLong = errors.New("message too large")

// limited is a reader that fails past a limit.
type limited struct {
	io.Reader
	left int
}

// Read implements io.Reader.
func (l *limited) Read(p []byte) (int, error) {
	if l.left == 0 {
		return 0, errLong
	}
	n, err := l.Reader.Read(p[:min(len(p), l.left)])
	l.left -= n
	return n, err
}

// texts removes the framing from a response.
type texts struct {
	http.ResponseWriter
	many  bool // the response is a stream
	begun bool
	in    []byte // an incomplete frame
}

// WriteHeader implements http.ResponseWriter. A Connect stream always begins with status 200; here the first frame
// decides.
func (t *texts) WriteHeader(int) {}

// Write implements http.ResponseWriter.
func (t *texts) Write(p []byte) (int, error) {
	t.in = append(t.in, p...)
	const head = 5
	for len(t.in) >= head {
		end := head + int(binary.BigEndian.Uint32(t.in[1:head]))
		if len(t.in) < end {
			break
		}
		if err := t.frame(t.in[0], t.in[head:end]); err != nil {
			return 0, err
		}
		t.in = append(t.in[:0], t.in[end:]...)
	}
	return len(p), nil
}

func (t *texts) frame(flags byte, text []byte) error {
	status := http.StatusOK
	if flags&endOfStream != 0 {
		var end struct {
			Error json.RawMessage `json:"error"`
		}
		if err := json.Unmarshal(text, &end); err != nil {
			return err
		}
		switch {
		case end.Error == nil && t.begun:
			return nil
		case end.Error == nil:
			text = nil // a response without a message
		case t.begun:
			text = bytes.Join([][]byte{[]byte(`{"error":`), end.Error, []byte("}")}, nil)
		default:
			text, status, t.many = end.Error, statusOf(end.Error), false
		}
	}
	if !t.begun {
		t.begun = true
		kind := "application/json"
		if t.many {
			kind = "application/x-ndjson"
		}
		t.Header().Set("Content-Type", kind)
		t.Header().Del("Connect-Accept-Encoding")
		t.ResponseWriter.WriteHeader(status)
	}
	if text == nil {
		return nil
	}
	_, err := t.ResponseWriter.Write(append(text[:len(text):len(text)], '\n'))
	return err
}

// statusOf returns the HTTP status that an error would have in a unary call.
func statusOf(problem []byte) int {
	var e struct {
		Code connect.Code `json:"code"`
	}
	if err := json.Unmarshal(problem, &e); err != nil {
		return http.StatusInternalServerError
	}
	return inprocess.ProblemOf(connect.NewError(e.Code, "")).Status
}

// Flush implements http.Flusher.
func (t *texts) Flush() {
	if t.begun {
		_ = http.NewResponseController(t.ResponseWriter).Flush() // fails only if flushing is unsupported
	}
}
