package doctor

import (
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
)

const redacted = "[redacted]"

// minSecret is the length below which a secret is not redacted. A placeholder such as the API key "x" would
// otherwise garble every message.
const minSecret = 6

var (
	urlUser = regexp.MustCompile(`://[^\s/"]*@`)
	// Some API gateways take keys in the path or query of a URL.
	urlTail = regexp.MustCompile(`(?i)(https?://[^\s/?#"]+)[/?#][^\s"]*[^\s":,)]`)
)

// A Redactor is a list of secrets to remove from text. It also reduces each URL to its scheme and host.
type Redactor []string

// Redact returns text without secrets.
func (r Redactor) Redact(text string) string {
	for _, secret := range r {
		if len(secret) >= minSecret {
			text = strings.ReplaceAll(text, secret, redacted)
		}
	}
	return strings.ToValidUTF8(urlTail.ReplaceAllString(urlUser.ReplaceAllString(text, "://"), "$1/"+redacted), "?")
}

// YAML encodes a configuration. Settings that hold a secret have a type that hides it.
func (r Redactor) YAML(config any) []byte {
	text, err := yaml.MarshalWithOptions(config, yaml.OmitZero())
	if err != nil {
		return []byte("# The configuration cannot be encoded.\n")
	}
	return []byte(r.Redact(string(text)))
}
