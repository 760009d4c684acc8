package mail

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// isMboxLine reports whether data begins with the "From " line that separates emails in an mbox file. "From :"
// is a header field instead.
func isMboxLine(data []byte) bool {
	rest, ok := bytes.CutPrefix(data, []byte("From "))
	return ok && !bytes.HasPrefix(bytes.TrimLeft(rest, " "), []byte(":"))
}

// parseMbox reads the mails of a mailbox, one at a time.
func parseMbox(j *core.Job) (*pipeline.Parsed, error) {
	starts, err := mboxStarts(j)
	if err != nil {
		return nil, err
	}
	w, count := newMailWriter(j), len(starts)-1
	if count > 1 {
		w.budgetBytes, w.budgetBlocks = w.budgetBytes/2, w.budgetBlocks/2
	}
	var head mailHeader
	for i := range count {
		size := starts[i+1] - starts[i]
		if size > j.Limits.WholeBytes {
			w.warnTruncated()
		}
		data := make([]byte, min(size, j.Limits.WholeBytes))
		if _, err := j.In.Data.ReadAt(data, starts[i]); err != nil && !errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("parse: read source: %w", err)
		}
		head, err = w.mime(readMIME(unquoteMbox(normalizeMail(data))))
		if reason := pipeline.ReasonOf(err); count > 1 &&
			(reason == core.ReasonTooDeep || reason == core.ReasonArchiveTooLarge) {
			w.warn("email %d was skipped: %s", i+1, messageOfFailure(err))
		} else if err != nil {
			return nil, err
		}
	}
	if count == 1 && j.Extension() != ".mbox" {
		return w.done(core.TypeMail, head), nil
	}
	if count > 1 {
		head = mailHeader{}
	}
	out := w.done(core.TypeMbox, head)
	out.Metadata["mails"] = strconv.Itoa(count)
	return out, nil
}

// mboxStarts returns the offset of each email, and the end of the last. Not all programs escape body lines that
// begin with "From ", so a separator counts only if a header follows.
func mboxStarts(j *core.Job) ([]int64, error) {
	r := bufio.NewReaderSize(io.NewSectionReader(j.In.Data, 0, j.In.Size), core.SniffBytes)
	starts, lineStart, blank := []int64{0}, true, true
	first := int64(len(j.Head) - len(trimMailStart(j.Head)))
	for at := int64(0); ; {
		line, err := r.ReadSlice('\n')
		size, isFrom, dated := len(line), lineStart && at > first && isMboxLine(line), hasTimeOfDay(line)
		lineStart = err == nil
		wasBlank := blank
		blank = len(bytes.TrimRight(line, "\r\n")) == 0
		if isFrom {
			next, _ := r.Peek(2048) // shorter at the end of the file
			if p := readMIME(next); dated && (p.isMail() || wasBlank && len(p.fields) > 1) ||
				wasBlank && p.isMail() && LooksLikeMail(next) {
				starts = append(starts, at)
			}
			if len(starts) > j.Limits.Blocks {
				return nil, core.TextTooLarge(j.Limits)
			}
			if err := j.CheckContext(); err != nil {
				return nil, err
			}
		}
		at += int64(size)
		if errors.Is(err, io.EOF) {
			return append(starts, at), nil
		} else if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return nil, fmt.Errorf("parse: read source: %w", err)
		}
	}
}

// hasTimeOfDay reports whether the last colon of a line is between digits.
func hasTimeOfDay(line []byte) bool {
	at := bytes.LastIndexByte(line, ':')
	return at > 0 && at+2 < len(line) && len(bytes.Trim(line[at-1:at+3], "0123456789")) == 1
}

// unquoteMbox removes the ">" that mbox puts before "From " in a body. It modifies data in place.
func unquoteMbox(data []byte) []byte {
	out := data[:0]
	for line := range bytes.Lines(data) {
		if line[0] == '>' && bytes.HasPrefix(bytes.TrimLeft(line, ">"), []byte("From ")) {
			line = line[1:]
		}
		out = append(out, line...)
	}
	return out
}
