// Package packed reads the weight files of built-in models, which are sequences of length-prefixed sections.
package packed

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Reader takes the sections of a file one after another. After the first error it returns
// nothing.
type Reader struct {
	Rest    []byte
	Damaged error // sentinel that all errors wrap
	Err     error
}

// AnySize is for sections whose length only the file knows.
const AnySize = -1

// Section returns the next section, which has this size.
func (r *Reader) Section(size int) []byte {
	if r.Err != nil {
		return nil
	}
	if len(r.Rest) < 4 {
		r.Err = fmt.Errorf("%w: it ends early", r.Damaged)
		return nil
	}
	n := int(binary.LittleEndian.Uint32(r.Rest))
	if n > len(r.Rest)-4 || size >= 0 && n != size {
		r.Err = fmt.Errorf("%w: a section of %d bytes, want %d", r.Damaged, n, size)
		return nil
	}
	section := r.Rest[4 : 4+n : 4+n]
	r.Rest = r.Rest[4+n:]
	return section
}

// Floats returns the next section, which has n numbers.
func (r *Reader) Floats(n int) []float32 {
	section := r.Section(4 * n)
	out := make([]float32, n)
	for i := range section[:len(section)/4] {
		out[i] = math.Float32frombits(binary.LittleEndian.Uint32(section[4*i:]))
	}
	return out
}
