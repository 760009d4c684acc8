package office

import (
	"encoding/binary"
	"math"
	"unicode/utf16"
)

// sheetRecord is a cursor over a record of Excel's binary formats. Reading past its end returns zeros and sets
// short.
type sheetRecord struct {
	kind  int
	data  []byte
	more  [][]byte // its Continue records
	short bool
}

// nextContinue advances to the next Continue record if the current data is used up, and reports whether it did.
func (r *sheetRecord) nextContinue() bool {
	if len(r.data) > 0 || len(r.more) == 0 {
		return false
	}
	r.data, r.more = r.more[0], r.more[1:]
	return true
}

func (r *sheetRecord) empty() bool { return len(r.data) == 0 && len(r.more) == 0 }

// take returns the next n bytes, or as many as are left.
func (r *sheetRecord) take(n int) []byte {
	if n >= 0 && n <= len(r.data) {
		out := r.data[:n]
		r.data = r.data[n:]
		return out
	}
	var out []byte
	for len(out) < n && !r.empty() {
		r.nextContinue()
		part := min(n-len(out), len(r.data))
		out, r.data = append(out, r.data[:part]...), r.data[part:]
	}
	r.short = r.short || len(out) != n
	return out
}

func (r *sheetRecord) unsigned(size int) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

func (r *sheetRecord) u8() int        { return int(r.unsigned(1)) }
func (r *sheetRecord) u16() int       { return int(r.unsigned(2)) }
func (r *sheetRecord) i32() int       { return int(int32(r.unsigned(4))) }
func (r *sheetRecord) float() float64 { return math.Float64frombits(r.unsigned(8)) }

// rk reads an RkNumber: 30 bits that are an integer or the high bits of a float64, optionally multiplied by
// 100.
func (r *sheetRecord) rk() float64 {
	bits := r.unsigned(4)
	v := math.Float64frombits(bits &^ 3 << 32)
	if bits&2 != 0 {
		v = float64(int32(bits) >> 2)
	}
	if bits&1 != 0 {
		v /= 100
	}
	return v
}

// wide reads an XLSB string: a character count, or -1 for null, and UTF-16 text.
func (r *sheetRecord) wide() string {
	return string(utf16.Decode(appendUnits(nil, r.take(2*max(r.i32(), 0)))))
}

func appendUnits(units []uint16, data []byte) []uint16 {
	for ; len(data) > 1; data = data[2:] {
		units = append(units, binary.LittleEndian.Uint16(data))
	}
	return units
}

// chars reads n BIFF8 characters of one or two bytes. Each Continue record specifies the width again.
func (r *sheetRecord) chars(n int, wide bool) string {
	var units []uint16
	for len(units) < n {
		if r.nextContinue() {
			wide = r.u8()&1 != 0
		}
		before := len(units)
		if wide {
			units = appendUnits(units, r.take(2*min(n-before, len(r.data)/2)))
		} else {
			for _, c := range r.take(min(n-before, len(r.data))) {
				units = append(units, uint16(c))
			}
		}
		if len(units) == before && (len(r.data) > 0 || r.empty()) {
			r.short = true
			break
		}
	}
	return string(utf16.Decode(units))
}

// unicode reads the BIFF8 string after its character count n, and returns it with its formatting runs.
func (r *sheetRecord) unicode(n int) (text string, runs []byte) {
	if n == 0 && r.empty() {
		return "", nil
	}
	flags, count, phonetics := r.u8(), 0, 0
	if flags&8 != 0 {
		count = r.u16()
	}
	if flags&4 != 0 {
		phonetics = max(r.i32(), 0)
	}
	text, runs = r.chars(n, flags&1 != 0), r.take(4*count)
	r.take(phonetics)
	return text, runs
}
