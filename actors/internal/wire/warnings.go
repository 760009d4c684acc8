package wire

import (
	"fmt"
	"strings"
)

// MaxNamed is how many principals, folders or documents a warning names.
const MaxNamed = 5

// NameSome lists the first names, and counts the others.
func NameSome(names []string) string {
	if more := len(names) - MaxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:MaxNamed], ", "), more)
	}
	return strings.Join(names, ", ")
}
