package gateway

import (
	"cmp"
	"strings"

	"buf.build/go/protovalidate"

	"granary.dev/granary/internal/domain/apierror"
)

// violations converts broken proto rules into an API error. Each field is reported once, and
// the message names the first of them, for clients that do not read the details.
func violations(failed *protovalidate.ValidationError) *apierror.Error {
	e := apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid, "The request is not valid.")
	for _, v := range failed.Violations {
		path := protovalidate.FieldPathString(v.Proto.GetField())
		if n := len(e.Fields); n == 0 || e.Fields[n-1].Field != path {
			e.Fields = append(e.Fields, apierror.FieldViolation{Field: path, Description: describeViolation(v)})
		}
	}
	if len(e.Fields) > 0 {
		first := e.Fields[0]
		e.Message = "The request is not valid: " + strings.TrimPrefix(first.Field+": "+first.Description, ": ") + "."
	}
	return e
}

// describeViolation says what a field must be. It never shows a regular expression.
func describeViolation(v *protovalidate.Violation) string {
	what := cmp.Or(v.Proto.GetMessage(), v.Proto.GetRuleId())
	switch v.Proto.GetRuleId() {
	case "string.pattern", "bytes.pattern":
		what = cmp.Or(describePattern(v.RuleValue.String()), "has an invalid format")
	case "string.min_len":
		if v.FieldValue.String() == "" {
			what = "must not be empty"
		}
	}
	if v.Proto.GetForKey() {
		return "the key " + what
	}
	return what
}

// The patterns of ids, as the protos spell them, and their rules in words.
const (
	slugPattern     = `[a-z]([a-z0-9-]*[a-z0-9])?`
	tenantPattern   = `[a-z0-9]([a-z0-9-]*[a-z0-9])?`
	documentPattern = `[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?`
	labelPattern    = `[A-Za-z0-9][A-Za-z0-9._-]*`
	inKnowledgeBase = `knowledgeBases/` + tenantPattern

	slugRule     = "contain only lower-case letters, digits and hyphens, start with a letter, and not end with a hyphen"
	tenantRule   = "contain only lower-case letters, digits and hyphens, and not start or end with a hyphen"
	nameRule     = "contain only letters, digits, dots, underscores and hyphens"
	documentRule = nameRule + ", and start and end with a letter or digit"
	labelRule    = nameRule + ", and start with a letter or digit"
	randomRule   = "contain only lower-case letters and digits"

	knowledgeBaseRule = "a knowledge base id must " + tenantRule
)

// patternRules has every pattern of the API's requests, without anchors. A test fails
// when a proto gains a pattern that is missing here.
var patternRules = map[string]string{
	slugPattern:       "must " + slugRule,
	tenantPattern:     "must " + tenantRule,
	documentPattern:   "must " + documentRule,
	labelPattern:      "must " + labelRule,
	`[A-Za-z0-9._-]*`: "must " + nameRule,
	`[a-z0-9]*`:       "must " + randomRule,
	`[!-~]*`:          "must consist of printable ASCII characters, without spaces",
	`\P{C}*`:          "must not contain control or invisible characters",

	`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`: "must be a UUID in lower case",

	`(knowledgeBases/)?` + tenantPattern: idOrName("knowledgeBases", tenantRule),
	`(workspaces/)?` + slugPattern:       idOrName("workspaces", slugRule),
	`(tenants/)?` + tenantPattern:        idOrName("tenants", tenantRule),
	`(files/)?` + documentPattern:        idOrName("files", documentRule),
	`(nodes/)?[A-Za-z0-9._-]+`:           idOrName("nodes", nameRule),
	`(webhooks/)?[a-z0-9]+`:              idOrName("webhooks", randomRule),
	`(apiKeys/)?[a-z0-9]+`:               idOrName("apiKeys", randomRule),

	`(knowledgeBases/[a-z0-9][a-z0-9-]*/documents/)?` + labelPattern: idOrName(
		"knowledgeBases/{knowledge base}/documents",
		labelRule,
	),

	inKnowledgeBase + `/documents/` + documentPattern: "must have the form knowledgeBases/{knowledge base}/documents/{document}; " +
		knowledgeBaseRule + "; a document id must " + documentRule,
	inKnowledgeBase + `/drafts/` + slugPattern: "must have the form knowledgeBases/{knowledge base}/drafts/{draft}; " +
		knowledgeBaseRule + "; a draft id must " + slugRule,
	inKnowledgeBase + `/connectors/` + slugPattern: "must have the form knowledgeBases/{knowledge base}/connectors/{connector}; " +
		knowledgeBaseRule + "; a connector id must " + slugRule,
	inKnowledgeBase + `/sites/` + slugPattern: "must have the form knowledgeBases/{knowledge base}/sites/{site}; " +
		knowledgeBaseRule + "; a site id must " + slugRule,
	inKnowledgeBase + `/drafts/` + slugPattern + `/sources/[0-9]+`: "must have the form " +
		"knowledgeBases/{knowledge base}/drafts/{draft}/sources/{number}; " + knowledgeBaseRule + "; a draft id must " + slugRule,

	`erasureReceipts/[0-9a-f]{32}`: "must have the form erasureReceipts/{id}, where the id is 32 lower-case hexadecimal digits",
	`[0-9a-f]{64}`:                 "must be a SHA-256 hash of 64 lower-case hexadecimal digits",
	`[a-z]{2,3}`:                   "must be a language code of 2 or 3 lower-case letters, such as en",
	`\S`:                           "must not be blank",
	`\P{Cc}*`:                      "must not contain control characters",
	`[A-Za-z0-9][A-Za-z0-9._:/-]*`: "must contain only letters, digits, dots, underscores, colons, slashes and hyphens, and start with a letter or digit",

	`([*]?|questions|answers|answers/[a-z0-9*-]+)`: "must be *, questions, answers or answers/{knowledge base}, where the id can contain * as a wildcard",
}

func idOrName(collection, rule string) string {
	return "must be an id or " + collection + "/{id}; the id must " + rule
}

// describePattern returns the rule of a proto's pattern in words, or "" for an unknown pattern.
func describePattern(pattern string) string {
	bare := strings.TrimSuffix(strings.TrimPrefix(pattern, "^"), "$")
	if rule, ok := patternRules[bare]; ok {
		return rule
	}
	// The pattern of an optional field wraps that of a required one.
	return patternRules[strings.TrimSuffix(strings.TrimPrefix(bare, "("), ")?")]
}
