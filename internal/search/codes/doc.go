// Package codes finds the vectors that are probably nearest to a query without reading them.
//
// Vectors are grouped in clusters. Of each one, its difference from the centre of its
// cluster is rotated, and only the signs are kept, with two numbers that turn a sum over the
// signs into an estimate of a dot product (the method is known as RaBitQ). A search reads
// the codes of the clusters that lie nearest.
//
// Authority: which rows are worth a look. Their scores are for the caller to compute.
//
// Invariants:
//
//   - A [Set] never changes, and any number of goroutines may search it.
//   - All sets of one width share one rotation, so a query is prepared once for them all.
//   - [Open] of any bytes gives an error, or a set that names no row that is not there.
package codes
