package auth

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestGroupsComeFromTheClaimAndOverflowIsNoticed_M1(t *testing.T) {
	i := &issuer{IssuerConfig: IssuerConfig{SubjectPrefix: "sso|", Claims: ClaimNames{Groups: "groups"}}}
	for text, want := range map[string]string{
		`{}`:                                  "[] false",
		`{"groups":["ops","/staff/eu"]}`:      "[sso|ops sso|/staff/eu] false",
		`{"groups":"ops"}`:                    "[sso|ops] false",
		`{"groups":[{"id":"ops"}]}`:           "[] true",
		`{"_claim_names":{"groups":"src1"}}`:  "[] true",
		`{"_claim_names":{"address":"src1"}}`: "[] false",
		`{"hasgroups":true}`:                  "[] true",
	} {
		var claims map[string]any
		if err := json.Unmarshal([]byte(text), &claims); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(i.groups(claims)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
