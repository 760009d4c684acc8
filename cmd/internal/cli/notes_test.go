package cli

import (
	"slices"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

func TestNotesDoNotRepeatTheMessage(t *testing.T) {
	d := details{
		fields: []*errdetails.BadRequest_FieldViolation{{Field: "name", Description: "must not be empty"}, {Field: "top_n", Description: "is too large"}},
		quotas: []*errdetails.QuotaFailure_Violation{{Subject: "tenants/acme", Description: "is too large"}},
	}
	for message, want := range map[string][]string{
		"The request is not valid: name: must not be empty.": {"top_n: is too large", "quota tenants/acme: is too large"},
		"is too large": {"name: must not be empty", "field: top_n", "quota tenants/acme"},
	} {
		if got := d.notes(message); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}
