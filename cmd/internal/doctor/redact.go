package doctor

import (
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
)

const redacted = "[redacted]"

// minSecret keeps placeholders, such as the API key "x", from garbling every message.
const minSecret = 6

var (
	urlUser = regexp.MustCompile(`://[^\s/"]*@`)
	// Gateways take keys in paths and queries.
	urlTail = regexp.MustCompile(`(?i)(https?://[^\s/?#"]+)[/?#][^\s"]*[^\s":,)]`)
)

// A Redactor removes the secrets that it lists, and all of a URL but its scheme and host.
type Redactor []string

// Redact cleans a text.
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
