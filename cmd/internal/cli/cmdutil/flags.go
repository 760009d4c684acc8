package cmdutil

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/internal/cli/output"
)

// ParseExpiry parses a time, a date, or a duration from now. It returns nil for "".
func ParseExpiry(text string, now time.Time) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return timestamppb.New(at), nil
		}
	}
	age, err := ParseDuration(text)
	if err != nil {
		return nil, err
	}
	return timestamppb.New(now.Add(age).Truncate(time.Second)), nil
}

// CompressionFlag adds --compression to an export command.
func CompressionFlag(cmd *cobra.Command) *string {
	return cmd.Flags().String("compression", "zstd", "compression of the archive: zstd or none")
}

// EnumValues returns the non-zero values of an enum, spelled as flag values.
func EnumValues(enum protoreflect.EnumDescriptor) []string {
	var names []string
	for i := range enum.Values().Len() {
		if n := enum.Values().Get(i).Number(); n != 0 {
			names = append(names, output.FlagName(output.EnumName(enum, n)))
		}
	}
	return names
}

// Day is the unit "d" of durations.
const Day = 24 * time.Hour

// ParseDuration parses a number of days (30d) or a positive Go duration (12h, 90m).
func ParseDuration(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 32)
		if err != nil || n > 40_000 {
			return 0, fmt.Errorf("%q is not a number of days", text)
		}
		return time.Duration(n) * Day, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a duration such as 30d or 12h", text)
	}
	return d, nil
}

// FormatDuration is the inverse of ParseDuration.
func FormatDuration(d time.Duration) string {
	if d%Day == 0 {
		return fmt.Sprintf("%dd", d/Day)
	}
	return d.String()
}

// ParseDurationOrZero parses the duration of a flag that also accepts 0.
func ParseDurationOrZero(flag, text string) (time.Duration, error) {
	if text == "0" {
		return 0, nil
	}
	age, err := ParseDuration(text)
	if err != nil {
		return 0, Usagef("%s: %s", flag, err)
	}
	return age, nil
}

// ParseTimeFlag reads a date or an RFC 3339 time. It returns nil for "".
func ParseTimeFlag(flag, text string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		if at, err = time.Parse(time.DateOnly, text); err != nil {
			return nil, Usagef("%s: %q is not a date or a time such as 2027-03-01T00:00:00Z", flag, text)
		}
	}
	return timestamppb.New(at), nil
}

// parseEnum reads a value's name, with or without the enum's prefix, in any
// case, with hyphens or underscores.
func parseEnum(enum protoreflect.EnumDescriptor, text string) (protoreflect.EnumNumber, error) {
	want := strings.ToUpper(strings.ReplaceAll(text, "-", "_"))
	values := enum.Values()
	var names []string
	for i := range values.Len() {
		v := values.Get(i)
		short := output.EnumName(enum, v.Number())
		if v.Number() != 0 && (want == string(v.Name()) || want == short) {
			return v.Number(), nil
		}
		if v.Number() != 0 {
			names = append(names, output.FlagName(short))
		}
	}
	return 0, fmt.Errorf("%q is not one of %s", text, strings.Join(names, ", "))
}

// ParseEnumFlag parses the value of a flag that names an enum value.
func ParseEnumFlag[E interface {
	~int32
	protoreflect.Enum
}](flag, text string) (E, error) {
	n, err := parseEnum(E(0).Descriptor(), text)
	if err != nil {
		return 0, Usagef("%s: %s", flag, err)
	}
	return E(n), nil
}
