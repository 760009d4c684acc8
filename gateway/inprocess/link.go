package inprocess

import (
	"context"
	"fmt"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

type tokensKey struct{}

// WithCitationTokens makes the links of a request lead to the viewer. tokenFor returns a token that opens
// one document, or "" if the caller is no end user.
func WithCitationTokens(ctx context.Context, tokenFor func(document string) string) context.Context {
	return context.WithValue(ctx, tokensKey{}, tokenFor)
}

// Links creates the links of citations. They lead end users to the viewer, and others to the console.
type Links struct {
	server   string
	tokenFor func(document string) string
}

// LinksFor returns the links for the caller of a request. server is as [BaseURL] returns it.
func LinksFor(ctx context.Context, server string) Links {
	tokenFor, _ := ctx.Value(tokensKey{}).(func(string) string)
	return Links{server: server, tokenFor: tokenFor}
}

// Document returns the link to a document, by its name in the API.
func (l Links) Document(name string) string {
	link, _ := l.document(name)
	return link
}

// Hit returns the link to the document of a hit, with its passage marked.
func (l Links) Hit(hit *v1.Hit) string {
	link, separator := l.document(hit.GetDocument())
	return fmt.Sprintf("%s%sversion=%d&from=%d&to=%d", link, separator, hit.GetVersion(), hit.GetStart(), hit.GetEnd())
}

// document returns a link, and the separator that further parameters need.
func (l Links) document(name string) (link, separator string) {
	if l.tokenFor != nil {
		if token := l.tokenFor(name); token != "" {
			return l.server + "/viewer#token=" + token + "&document=" + name, "&"
		}
	}
	return l.server + "/console/kbs/" + strings.TrimPrefix(name, "knowledgeBases/"), "?"
}
