package typedmeta

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Unmarshal is [protojson.Unmarshal] without rounding: a metadata number with more digits than a
// double holds is also copied to decimal, where [Normalize] accepts or rejects it.
func Unmarshal(data []byte, m proto.Message) error {
	if err := protojson.Unmarshal(data, m); err != nil {
		return err
	}
	if !needsDigits(m) || !mayRound(data) {
		return nil
	}
	return visit(m.ProtoReflect(), "", data, restoreDigits)
}

// needsDigits reports whether any metadata value in m is a number. It is false for a message with
// an invalid list, which [Normalize] rejects with a clearer error.
func needsDigits(m proto.Message) (found bool) {
	err := visit(m.ProtoReflect(), "", nil, func(_ string, v *v1.MetadataValue, _ json.RawMessage) error {
		_, isNumber := v.GetValue().(*v1.MetadataValue_Number)
		found = found || isNumber
		return nil
	})
	return found && err == nil
}

// mayRound reports whether JSON may have a number of more than 15 digits, or one that underflows.
// It saves most uploads from being decoded twice.
func mayRound(data []byte) bool {
	const safeDigits, exponentDigits = 15, 3
	run := 0
	for i, c := range data {
		if (c < '0' || c > '9') && c != '.' {
			run = 0
			continue
		}
		run++
		if run > safeDigits || run == exponentDigits && i > run && data[i-run] == '-' && data[i-run-1]|0x20 == 'e' {
			return true
		}
	}
	return false
}

// restoreDigits copies the number in the JSON of a value to its decimal.
func restoreDigits(path string, v *v1.MetadataValue, raw json.RawMessage) error {
	var written struct {
		Number json.Number `json:"number"` // also accepts a quoted number, as protobuf JSON does
	}
	if json.Unmarshal(raw, &written) != nil || written.Number == "" {
		return nil // another type, or a quoted NaN or Infinity, which validation rejects
	}
	literal := written.Number.String()
	stored, err := kb.ParseNumber(literal)
	isDouble := err == nil && stored == kb.NumberText(v.GetNumber())
	switch {
	case v.GetDecimal() == "":
		if !isDouble || !strings.ContainsAny(literal, ".eE") {
			v.Decimal = literal
		}
	case !isDouble: // otherwise the client's JSON library has rounded the number, and decimal applies
		if other, _ := kb.ParseNumber(v.GetDecimal()); err != nil || other != stored {
			return fmt.Errorf("%s: %w", path, errConflict)
		}
	}
	return nil
}

// Marshal is [protojson.Marshal] followed by [ExactJSON].
func Marshal(m proto.Message) ([]byte, error) {
	data, err := protojson.Marshal(m)
	return ExactJSON(data), err
}

// roundedNumber matches the protobuf JSON of a value with a decimal. It cannot match inside a
// string, where quotes are escaped.
var roundedNumber = regexp.MustCompile(`\{"number": ?-?\d+, ?"decimal": ?"(-?\d+)"([,}])`)

// ExactJSON rewrites protobuf JSON so that metadata numbers have all their digits. A parser that
// reads doubles gets the same value as before. The result may be data itself.
func ExactJSON(data []byte) []byte {
	if !bytes.Contains(data, []byte(`decimal":`)) {
		return data
	}
	return roundedNumber.ReplaceAll(data, []byte(`{"number":$1,"decimal":"$1"$2`))
}
