package scim

import (
	"encoding/json"
	"reflect"
	"testing"
)

// The library panics on values that do not have the type of their attribute.
func FuzzPatchesAndFiltersKeepAResourceValid_M9(f *testing.F) {
	f.Add("add", `emails[type eq "work"].value`, `"a@example.com"`, `emails[type eq "work"].value eq "a@example.com"`)
	f.Add("replace", `emails[value co "a" or not (primary eq true)].type`, `7`, `emails.primary eq "x" or emails pr`)
	f.Add("replace", ``, `{"name": {"givenName": "A"}, "manager": "7"}`, `meta.created gt "2020-01-01T00:00:00Z"`)
	f.Add("remove", `emails.value`, `null`, `schemas eq "a" and name eq null or userName gt 5`)
	f.Add("add", `emails[primary eq "True"]`, `{"type": []}`, `name[givenName pr] or title[a eq 1]`)

	users := newKinds()[0]
	f.Fuzz(func(t *testing.T, op, path, value, filter string) {
		user := object{"userName": "ada", "emails": []any{object{"value": "ada@example.com", "primary": true}}}
		o := operation{Op: op, Path: path}
		_ = json.Unmarshal([]byte(value), &o.Value)
		_ = users.applyPatch(t.Context(), user, []operation{o, o})

		stored, err := users.validate(user)
		if err != nil {
			return
		}
		if again, err := users.validate(stored); err != nil || !reflect.DeepEqual(again, stored) {
			t.Errorf("%v is read back as %v: %v", stored, again, err)
		}

		if where, isValid := users.parseFilter(filter); isValid {
			users.matches(where, stored)
		}
		if _, hasID := users.project(stored, selection{Attributes: []string{path}})["id"]; !hasID {
			t.Error("the id is not returned")
		}
	})
}
