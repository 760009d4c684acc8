package client

import (
	"fmt"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Integer returns a metadata value that keeps all digits of n, which a double does only up to 2^53.
// To read one, parse the text in the Metadata of a document or hit.
func Integer[T ~int | ~int32 | ~int64 | ~uint | ~uint32 | ~uint64](n T) *granaryv1.MetadataValue {
	if x := float64(n); -1<<53 < x && x < 1<<53 {
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: x}}
	}
	// Without a number beside it, an older server rejects the value instead of rounding it.
	return &granaryv1.MetadataValue{Decimal: fmt.Sprintf("%d", n)}
}

// List returns a metadata value that is a list of strings, such as tags.
func List(items ...string) *granaryv1.MetadataValue {
	list := &granaryv1.MetadataList{}
	for _, item := range items {
		list.Values = append(list.Values, &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: item}})
	}
	return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_List{List: list}}
}
