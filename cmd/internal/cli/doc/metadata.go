package doc

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/typedmeta"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// setMetadata reads --meta: key=value is text; key:=value is a number, true or false, a time or a JSON array.
func setMetadata(spec *granaryv1.DocumentSpec, texts []string) error {
	spec.Metadata = map[string]string{}
	for _, text := range texts {
		key, value, ok := strings.Cut(text, "=")
		if !ok || key == "" || key == ":" {
			return cmdutil.Usagef("--meta %s: expected key=value", text)
		}
		key, typed := strings.CutSuffix(key, ":")
		if !typed {
			spec.Metadata[key] = value
			continue
		}
		v, err := typedValue(value)
		if errors.Is(err, kb.ErrInexactNumber) {
			return cmdutil.Usagef("--meta %s: %v (%s=%s)", text, err, key, value)
		}
		if err != nil && strings.HasPrefix(value, "[") {
			return cmdutil.Usagef("--meta %s: %v", text, err)
		}
		if err != nil {
			return cmdutil.Usagef(
				"--meta %s: %q is not a number, a boolean, a list or a time (2027-03-01, 2027-03-01T09:00:00Z); for a string, use %s=%s",
				text,
				value,
				key,
				value,
			)
		}
		if spec.TypedMetadata == nil {
			spec.TypedMetadata = map[string]*granaryv1.MetadataValue{}
		}
		spec.TypedMetadata[key] = v
	}

	return nil
}

// typedValue parses a list, a boolean, a time or a number.
func typedValue(text string) (*granaryv1.MetadataValue, error) {
	if strings.HasPrefix(text, "[") {
		return typedmeta.ParseList(text)
	}

	switch text {
	case "true", "false":
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Boolean{Boolean: text == "true"}}, nil
	}

	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Time{Time: timestamppb.New(t)}}, nil
		}
	}

	v, err := typedmeta.ParseNumber(text)
	if errors.Is(err, kb.ErrNotNumber) {
		if n, err := strconv.ParseFloat(text, 64); err == nil { // hexadecimal notation
			return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: n}}, nil
		}
	}

	if v.GetDecimal() != "" {
		v.Value = nil // so that an older server rejects the value instead of rounding it
	}
	return v, err
}
