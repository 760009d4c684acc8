package parse

import (
	"sort"
	"strings"
	"unicode/utf16"
)

// octets are bytes of a file with numbers in little-endian order. What lies outside of them reads
// as nothing or zero, so that offsets from the file need no check each.
type octets []byte

// part is the n bytes at an offset, or as many as there are.
func (o octets) part(at, n int) octets {
	if at < 0 || n < 0 || at > len(o) {
		return nil
	}
	return o[at : at+min(n, len(o)-at)]
}

func (o octets) from(at int) octets { return o.part(at, len(o)) }

func (o octets) u8(at int) int {
	if at < 0 || at >= len(o) {
		return 0
	}
	return int(o[at])
}

func (o octets) u16(at int) int { return o.u8(at) | o.u8(at+1)<<8 }
func (o octets) i16(at int) int { return int(int16(o.u16(at))) }
func (o octets) i32(at int) int { return o.u16(at) | o.i16(at+2)<<16 }

// units are the code units of UTF-16.
func (o octets) units() []uint16 {
	units := make([]uint16, len(o)/2)
	for i := range units {
		units[i] = uint16(o.u16(2 * i))
	}
	return units
}

// wide decodes UTF-16.
func (o octets) wide() string { return string(utf16.Decode(o.units())) }

// counted decodes UTF-16 that follows its length, and returns what is behind it.
func (o octets) counted() (string, octets) {
	return o.part(2, 2*o.u16(0)).wide(), o.from(2 + 2*o.u16(0))
}

func untilZero(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// ranges is a list of n+1 positions with n records behind them, which Word calls a PLC.
type ranges struct {
	data    octets
	n, size int
}

func (o octets) ranges(size int) ranges { return ranges{o, max(len(o)-4, 0) / (4 + size), size} }

func (r ranges) start(i int) int     { return r.data.i32(4 * i) }
func (r ranges) record(i int) octets { return r.data.part(4*(r.n+1)+i*r.size, r.size) }

// find returns the range that holds a position, or -1.
func (r ranges) find(at int) int {
	i := sort.Search(r.n, func(i int) bool { return r.start(i+1) > at })
	if i == r.n || r.start(i) > at {
		return -1
	}
	return i
}
