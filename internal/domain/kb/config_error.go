package kb

import (
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

// ConfigError returns the error for invalid settings, or nil if there are no violations.
func ConfigError(violations []settings.Violation) error {
	if len(violations) == 0 {
		return nil
	}
	e := apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonConfigInvalid, "invalid configuration: %s: %s",
		violations[0].Field, violations[0].Description)
	for _, v := range violations {
		e.Fields = append(e.Fields, apierror.FieldViolation(v))
	}
	return e
}
