package core

import (
	"sort"
	"strings"
	"unicode/utf16"
)

// Octets is a byte slice with little-endian accessors. Out-of-range reads return nil or zero, so offsets that
// come from a file need no bounds checks.
type Octets []byte

// Part returns up to n bytes at an offset.
func (o Octets) Part(at, n int) Octets {
	if at < 0 || n < 0 || at > len(o) {
		return nil
	}
	return o[at : at+min(n, len(o)-at)]
}

// From returns the bytes from an offset on.
func (o Octets) From(at int) Octets { return o.Part(at, len(o)) }

// U8 reads a byte.
func (o Octets) U8(at int) int {
	if at < 0 || at >= len(o) {
		return 0
	}
	return int(o[at])
}

// U16 reads an unsigned 16-bit number.
func (o Octets) U16(at int) int { return o.U8(at) | o.U8(at+1)<<8 }

// I16 reads a signed 16-bit number.
func (o Octets) I16(at int) int { return int(int16(o.U16(at))) }

// I32 reads a signed 32-bit number.
func (o Octets) I32(at int) int { return o.U16(at) | o.I16(at+2)<<16 }

// Units returns the bytes as UTF-16 code units.
func (o Octets) Units() []uint16 {
	units := make([]uint16, len(o)/2)
	for i := range units {
		units[i] = uint16(o.U16(2 * i))
	}
	return units
}

// Wide decodes the bytes as UTF-16LE.
func (o Octets) Wide() string { return string(utf16.Decode(o.Units())) }

// Counted decodes a UTF-16 string with a 16-bit length prefix, and also returns the bytes after it.
func (o Octets) Counted() (string, Octets) {
	return o.Part(2, 2*o.U16(0)).Wide(), o.From(2 + 2*o.U16(0))
}

// CutAtNUL cuts a string at its first NUL.
func CutAtNUL(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// Ranges is Word's PLC structure (MS-DOC): n+1 positions, followed by one fixed-size record for each of the n
// ranges between them.
type Ranges struct {
	Data    Octets
	N, Size int
}

// Ranges reads the bytes as a PLC whose records have the given size.
func (o Octets) Ranges(size int) Ranges { return Ranges{o, max(len(o)-4, 0) / (4 + size), size} }

// Start returns the position at which range i begins.
func (r Ranges) Start(i int) int { return r.Data.I32(4 * i) }

// Record returns the record of range i.
func (r Ranges) Record(i int) Octets { return r.Data.Part(4*(r.N+1)+i*r.Size, r.Size) }

// Find returns the range that holds a position, or -1.
func (r Ranges) Find(at int) int {
	i := sort.Search(r.N, func(i int) bool { return r.Start(i+1) > at })
	if i == r.N || r.Start(i) > at {
		return -1
	}
	return i
}
