package settings_test

import (
	"fmt"
	"testing"

	"granary.dev/granary/internal/domain/settings"
)

func TestSynonymRulesAreParsed_K3(t *testing.T) {
	rules, err := settings.ParseSynonyms(
		"# a comment; with a semicolon\r\npto, paid time off ;k8s,kube=>kubernetes\n\n",
	)
	if got, want := fmt.Sprintf(
		"%q",
		rules,
	), `[{["pto" "paid time off"] ["pto" "paid time off"]} {["k8s" "kube"] ["kubernetes"]}]`; err != nil ||
		got != want {
		t.Errorf("parsed %s, %v", got, err)
	}
}
