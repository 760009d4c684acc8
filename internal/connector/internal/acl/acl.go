// Package acl builds the permissions of items.
package acl

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Setting declares the setting "permissions".
func Setting() connector.Setting {
	return connector.Setting{Name: "permissions", Title: "Permissions", Default: "sync", Choices: []string{"sync", "ignore"},
		Help: "With sync, people find only what they may read in the source. With ignore, every viewer of the knowledge base finds everything."}
}

// IsSynced reports whether the setting asks for permissions.
func IsSynced(v connector.Values) bool { return v["permissions"] != "ignore" }

// User returns the principal for an email address, or "" for none.
func User(email string) string {
	if email == "" {
		return ""
	}
	return connector.UserPrefix + strings.ToLower(email)
}

// List is the principals that one object admits.
type List struct {
	principals []string
	warning    string
}

// Add admits a principal. "" stands for a grant that could not be mapped, and leaves a warning.
func (l *List) Add(principal string) {
	if principal == "" {
		l.warning = "some readers have no email address or known group in the source, and cannot find the document"
		return
	}
	l.principals = append(l.principals, principal)
}

// Principals returns the principals in order.
func (l List) Principals() []string {
	return slices.Compact(slices.Sorted(slices.Values(l.principals)))
}

// OrHidden passes on the result of reading permissions, but turns a refusal into a list that admits nobody.
// Other errors fail the run, so that an outage does not rewrite the rule of every document.
func OrHidden(l List, err error) (List, error) {
	if connector.KindOf(err) == connector.MissingScope || httpapi.IsNotFound(err) {
		return List{warning: "the document is hidden, because its permissions cannot be read: " + err.Error()}, nil
	}
	return l, err
}

// Apply makes an item visible to those whom every list admits. It needs at least one list.
func Apply(item *connector.Item, lists ...List) {
	item.Access = &connector.Access{}
	for _, l := range lists {
		principals := l.Principals()
		if !slices.ContainsFunc(item.Access.Allow, func(other []string) bool { return slices.Equal(other, principals) }) {
			item.Access.Allow = append(item.Access.Allow, principals)
		}
		if l.warning != "" {
			item.Warning = l.warning
		}
	}
}
