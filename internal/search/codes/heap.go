package codes

import "math"

// entry is a score in the high half and a number in the low one. Entries compare as
// integers, by score first.
type entry uint64

func newEntry(score float32, number int) entry {
	b := math.Float32bits(score)
	return entry(b^(uint32(int32(b)>>31)|signBit))<<32 | entry(uint32(number))
}

func (e entry) score() float32 {
	b := uint32(e >> 32)
	return math.Float32frombits(b ^ (uint32(int32(^b)>>31) | signBit))
}

func (e entry) number() int { return int(uint32(e)) }

// heap is a min-heap, once heapify has been called.
type heap []entry

func (h heap) heapify() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.replace(i, h[i])
	}
}

// replace overwrites entry i with e and sifts it down.
func (h heap) replace(i int, e entry) {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		right := 0 // this form compiles without a branch, which would be mispredicted
		if h[min(child+1, len(h)-1)] < h[child] {
			right = 1
		}
		child += right
		if e <= h[child] {
			break
		}
		h[i], i = h[child], child
	}
	h[i] = e
}

func (h *heap) pop() entry {
	lowest, last := (*h)[0], (*h)[len(*h)-1]
	if *h = (*h)[:len(*h)-1]; len(*h) > 0 {
		h.replace(0, last)
	}
	return lowest
}
