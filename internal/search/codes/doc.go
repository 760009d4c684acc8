// Package codes implements approximate nearest neighbour search over 1-bit codes.
//
// Vectors are grouped in clusters. Each vector's residual from its cluster centre is rotated, and
// only the signs are kept, with two factors that turn a sum over the signs into an estimate of a
// dot product (RaBitQ). A search reads the codes of the nearest clusters.
//
// The package only selects candidate rows. The caller computes their exact scores.
//
// Invariants:
//
//   - A [Set] is immutable and safe for concurrent searches.
//   - All sets of one width share one rotation, so a query is prepared once for all.
//   - For any input, [Open] returns an error or a set that refers only to existing rows.
package codes
