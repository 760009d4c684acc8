package cmdutil

import "github.com/spf13/pflag"

// Override sets a field if its flag was passed.
func Override[T any](set *pflag.FlagSet, flag string, field *T, value T) {
	if set.Changed(flag) {
		*field = value
	}
}
