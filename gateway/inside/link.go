package inside

import (
	"fmt"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// DocumentLink is where the console of a server shows a document, by its name in the API.
func DocumentLink(server, document string) string {
	return server + "/console/kbs/" + strings.TrimPrefix(document, "knowledgeBases/")
}

// HitLink is where the console shows the document of a hit, with its place marked.
func HitLink(server string, hit *v1.Hit) string {
	return fmt.Sprintf("%s?version=%d&from=%d&to=%d", DocumentLink(server, hit.GetDocument()), hit.GetVersion(), hit.GetStart(), hit.GetEnd())
}
