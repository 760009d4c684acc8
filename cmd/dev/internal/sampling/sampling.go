// Package sampling chooses the same items of a data set in every run.
package sampling

// Spread returns up to n evenly spaced items.
func Spread[T any](items []T, n int) []T {
	out := make([]T, min(n, len(items)))
	for i := range out {
		out[i] = items[i*len(items)/len(out)]
	}
	return out
}
