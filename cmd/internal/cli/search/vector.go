package search

import (
	"encoding/json"
	"errors"
	"strings"

	"github.com/spf13/pflag"
)

// addVectorFlag adds --vector, which sets the embedding of a query.
func addVectorFlag(f *pflag.FlagSet, vector *[]float32) {
	f.Func("vector", "embedding of the query as a JSON `array`, for an external model", func(text string) error {
		if json.Unmarshal([]byte("["+strings.Trim(text, "[] \r\n")+"]"), vector) != nil ||
			strings.Contains(text, "null") {
			return errors.New("expected finite numbers, such as [0.12, -0.4]")
		}
		return nil
	})
}
