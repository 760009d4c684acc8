// Package eventblock stores consecutive events of one commit in one row. An import journals four events for each
// document. In rows of their own, their keys, hashes and authentication tags take more space than the document.
//
// The encryption layer makes and opens blocks. To a store, a block is an event with the type "block:N", which takes
// N sequence numbers and is stored under the last one. So erasure, re-encryption and backups need not know blocks.
package eventblock

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"granary.dev/granary/internal/domain/storeapi"
)

const typePrefix = "block:"

// Count returns the number of events in a row of this type, which is 1 unless the row is a block.
func Count(rowType string) int64 {
	digits, isBlock := strings.CutPrefix(rowType, typePrefix)
	if !isBlock {
		return 1
	}

	n, _ := strconv.ParseInt(digits, 10, 32) // a damaged type fails when its row is decrypted
	return max(1, n)
}

// Total returns the number of events in some rows.
func Total(rows []storeapi.Event) (n int64) {
	for i := range rows {
		n += Count(rows[i].Type)
	}
	return n
}

// CheckSequence fails unless the rows of a batch continue its journal without a gap.
func CheckSequence(b storeapi.Batch) error {
	want := b.Head
	for i, row := range b.Events {
		want += Count(row.Type)
		if row.Seq != want {
			return fmt.Errorf("event %d of the batch has sequence number %d, want %d", i, row.Seq, want)
		}
	}
	return nil
}

// ClampRange bounds the arguments of [storeapi.Store.Events], so that a query can add them without an overflow.
func ClampRange(after int64, limit int) (int64, int) {
	return min(after, math.MaxInt64-math.MaxInt32), min(limit, math.MaxInt32)
}
