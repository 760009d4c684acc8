package office

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// rtfScanner reads RTF through a window, so that pictures of any size cost no memory.
type rtfScanner struct {
	source *core.Job
	buf    []byte // the unread part of window
	window []byte
	next   int64 // offset in the source after buf
	err    error
}

// rtfWord is a control word, or a control symbol, with its number.
type rtfWord struct {
	name     string
	n        int
	numbered bool
}

// on reports whether a toggle word turns its property on.
func (w rtfWord) on() bool { return !w.numbered || w.n != 0 }

// more fills buf with the next n bytes, or all that are left, and reports whether there are any.
func (s *rtfScanner) more(n int) bool {
	if len(s.buf) < n && s.next < s.source.In.Size && s.err == nil {
		kept := copy(s.window, s.buf)
		want := int(min(int64(len(s.window)-kept), s.source.In.Size-s.next))
		got, err := s.source.In.Data.ReadAt(s.window[kept:kept+want], s.next)
		s.buf, s.next, s.err = s.window[:kept+got], s.next+int64(want), s.source.CheckContext()
		if err != nil && !errors.Is(err, io.EOF) {
			s.err = fmt.Errorf("parse: read source: %w", err)
		}
	}
	return len(s.buf) > 0 && s.err == nil
}

func (s *rtfScanner) take() byte {
	if !s.more(1) {
		return 0
	}
	c := s.buf[0]
	s.buf = s.buf[1:]
	return c
}

// word reads the control word or symbol after a backslash. It skips the binary data of \bin.
func (s *rtfScanner) word() rtfWord {
	const maxWordBytes = 64
	s.more(maxWordBytes)
	b, i := s.buf[:min(len(s.buf), maxWordBytes)], 0
	for i < len(b) && b[i]|0x20 >= 'a' && b[i]|0x20 <= 'z' {
		i++
	}
	if i == 0 {
		return s.symbol()
	}
	w, from := rtfWord{name: string(b[:i])}, i
	if i+1 < len(b) && b[i] == '-' && b[i+1] >= '0' && b[i+1] <= '9' {
		i++
	}
	for i < len(b) && b[i] >= '0' && b[i] <= '9' {
		i++
	}
	if i > from {
		n, _ := strconv.ParseInt(string(b[from:i]), 10, 32) // clamped on overflow
		w.n, w.numbered = int(n), true
	}
	if i < len(b) && b[i] == ' ' {
		i++
	}
	if s.buf = s.buf[i:]; w.name == "bin" && w.n > 0 {
		held := min(w.n, len(s.buf))
		s.buf, s.next = s.buf[held:], s.next+int64(w.n-held)
	}
	return w
}

func (s *rtfScanner) symbol() rtfWord {
	c := s.take()
	if c == '\'' && len(s.buf) >= 2 {
		if n, err := strconv.ParseUint(string(s.buf[:2]), 16, 8); err == nil {
			s.buf = s.buf[2:]
			return rtfWord{name: "'", n: int(n), numbered: true}
		}
	}
	return rtfWord{name: string(rune(c))}
}

// skipGroup skips to the closing brace of the current group, and leaves that unread.
func (s *rtfScanner) skipGroup() {
	for depth := 0; s.more(1); {
		i := bytes.IndexAny(s.buf, `\{}`)
		if i < 0 {
			s.buf = nil
			continue
		}
		if s.buf = s.buf[i:]; depth == 0 && s.buf[0] == '}' {
			return
		}
		switch s.take() {
		case '{':
			depth++
		case '}':
			depth--
		default:
			s.word()
		}
	}
}

// hasMoreRTF reports whether more RTF follows, after an extra brace has closed the document early.
func (s *rtfScanner) hasMoreRTF() bool {
	const ahead = 2048
	return s.more(ahead) && bytes.IndexByte(s.buf[:min(len(s.buf), ahead)], '\\') >= 0
}
