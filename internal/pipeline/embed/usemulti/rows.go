package usemulti

// fill sets the first len(bias) numbers of each row.
func fill(dst []float32, stride, rows int, bias []float32) {
	for r := range rows {
		copy(dst[r*stride:], bias)
	}
}
