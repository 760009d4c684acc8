package gateway

import (
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

const (
	knowledgeBasesPrefix = "knowledgeBases/"
	documentsInfix       = "/documents/"
)

// Names are checked several times in each call, which regular expressions would make a
// thirtieth of all work on it.

// ValidTenant reports whether id may name a tenant: 1..63 lower-case letters,
// digits and hyphens, no hyphen at either end.
func ValidTenant(id string) bool {
	for i := range len(id) {
		switch c := id[i]; {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9', c == '-' && i > 0 && i < len(id)-1:
		default:
			return false
		}
	}
	return id != "" && len(id) <= 63
}

// validKnowledgeBase reports whether id may name a knowledge base. The rule is that of tenants.
func validKnowledgeBase(id string) bool { return ValidTenant(id) }

// recordable reports whether the name of a resource may be recorded: one of ids, no free text.
func recordable(name string) bool {
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', i > 0 && strings.IndexByte("/._#-", c) >= 0:
		default:
			return false
		}
	}
	return name != "" && len(name) <= 256
}

// parseKnowledgeBase reads "knowledgeBases/handbook" or "handbook" and gives the
// id and the full name. field is where the client wrote it.
func parseKnowledgeBase(field, name string) (id, full string, err error) {
	id = strings.TrimPrefix(name, knowledgeBasesPrefix)
	if !validKnowledgeBase(id) {
		return "", "", invalid(kb.ReasonRequestInvalid, field,
			"A knowledge base name must be knowledgeBases/{id} or just the id: 1 to 63 lower-case letters, digits and hyphens.")
	}
	return id, knowledgeBasesPrefix + id, nil
}

// documentOwner gives the id of the knowledge base in knowledgeBases/{kb}/documents/{doc}.
func documentOwner(field, name string) (string, error) {
	rest, ok := strings.CutPrefix(name, knowledgeBasesPrefix)
	owner, doc, found := strings.Cut(rest, documentsInfix)
	if !ok || !found || doc == "" || !validKnowledgeBase(owner) {
		return "", invalid(kb.ReasonRequestInvalid, field,
			"A document name must have the form knowledgeBases/{knowledge base}/documents/{document}.")
	}
	return owner, nil
}
