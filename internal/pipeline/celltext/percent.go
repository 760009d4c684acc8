package celltext

import "strconv"

// FractionOf returns 0.15 for the plain number 15.
func FractionOf(percent string) string {
	x, _ := strconv.ParseFloat(percent, 64)
	return FormatNumber(x / 100)
}
