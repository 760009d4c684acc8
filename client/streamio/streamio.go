// Package streamio reads a stream of unknown length in parts, and tells its end from its failure.
package streamio

import "io"

// ReadPart fills part, unless the stream ends first. The last part may be empty.
//
// Use it instead of io.ReadFull, which reports a short last part as io.ErrUnexpectedEOF. An interrupted download or a
// truncated gzip stream fails with that very error, and would pass for complete.
func ReadPart(r io.Reader, part []byte) (n int, isLast bool, err error) {
	for n < len(part) && err == nil {
		var more int
		more, err = r.Read(part[n:])
		n += more
	}

	if err == io.EOF { //nolint:errorlint // an error that wraps io.EOF is a lost connection
		return n, true, nil
	}
	return n, false, err
}
