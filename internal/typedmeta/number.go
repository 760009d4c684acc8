// Package typedmeta converts typed metadata. It keeps the digits of numbers, and checks lists.
//
// A granary.v1.MetadataValue holds a number as a double, which cannot identify integers beyond
// 2^53. In the canonical form, such an integer also has its digits in the field decimal, and no
// other value sets that field. This package converts between that form, stored text and JSON.
package typedmeta

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// errConflict is returned if a client changed one of the two forms of a number and kept the other.
var errConflict = errors.New("decimal does not match the value beside it; set only one of them")

// ParseNumber returns the canonical value of a decimal number. It fails like [kb.ParseNumber].
func ParseNumber(text string) (*v1.MetadataValue, error) {
	stored, err := kb.ParseNumber(text)
	if err != nil {
		return nil, fmt.Errorf("%.64q %w", text, err)
	}
	x, _ := strconv.ParseFloat(stored, 64) // a stored number always parses
	v := &v1.MetadataValue{Value: &v1.MetadataValue_Number{Number: x}}
	if kb.IsLargeInteger(stored, x) {
		v.Decimal = stored
	}
	return v, nil
}

// NumberText returns the stored text of a number value.
func NumberText(v *v1.MetadataValue) string {
	// A node of an earlier release forwards decimal without checking it.
	if v.GetDecimal() != "" {
		if exact, err := ParseNumber(v.GetDecimal()); err == nil && exact.GetDecimal() != "" &&
			exact.GetNumber() == v.GetNumber() {
			return exact.GetDecimal()
		}
	}
	return kb.NumberText(v.GetNumber())
}

// Normalize brings all metadata values in a request into the canonical form, and checks the limits
// of lists. It reports whether any value is one that the previous release would lose: a list, or a
// number with more digits than its double has. The error is a *[apierror.Error] that names the field.
func Normalize(request proto.Message) (needsUpgrade bool, err error) {
	err = visit(request.ProtoReflect(), "", nil, func(path string, v *v1.MetadataValue, _ json.RawMessage) error {
		if v.GetDecimal() == "" && v.GetList() != nil {
			needsUpgrade = true
			return invalidValueError(path, checkListText(v))
		}
		if v.GetDecimal() == "" {
			return nil
		}
		exact, err := ParseNumber(v.GetDecimal())
		if number, ok := v.GetValue().(*v1.MetadataValue_Number); err == nil && v.GetValue() != nil &&
			(!ok || number.Number != exact.GetNumber()) {
			err = errConflict
		}
		if err != nil {
			return invalidValueError(path, err)
		}
		v.Value, v.Decimal = exact.GetValue(), exact.GetDecimal()
		needsUpgrade = needsUpgrade || NumberText(v) != kb.NumberText(v.GetNumber())
		return nil
	})
	return needsUpgrade, err
}

// invalidValueError reports err for the value at a field path. It returns nil if err is nil.
func invalidValueError(path string, err error) error {
	if err == nil {
		return nil
	}
	e := apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, "%s: %v.", path, err)
	e.Fields = []apierror.FieldViolation{{Field: path, Description: err.Error()}}
	return e
}
