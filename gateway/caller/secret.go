package caller

import (
	"fmt"
	"io"
	"log/slog"
)

// Secret is key material. It prints as [redacted], whatever the verb.
type Secret []byte

const redacted = "[redacted]"

// Format implements fmt.Formatter, which unlike a Stringer redacts under every verb.
func (Secret) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, redacted) }

// String implements fmt.Stringer.
func (Secret) String() string { return redacted }

// LogValue implements slog.LogValuer.
func (Secret) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText implements encoding.TextMarshaler, which JSON uses.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }
