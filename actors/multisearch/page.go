package multisearch

import (
	"encoding/base64"
	"fmt"
	"hash/fnv"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxHits      = 100 // that one knowledge base returns at once
	maxPagedHits = 500 // on all pages together; a token takes 11 characters for each
)

// openPage validates the paging fields, and tells the members what earlier pages have returned. A token
// is not signed, because it can only leave hits out.
func (r *run) openPage(req *granaryv1.SearchRequest) error {
	switch {
	case req.GetPageSize() == 0 && req.GetPageToken() == "":
		return nil
	case req.GetPageSize() == 0:
		return invalid(apierror.ReasonRequestInvalid, "page_size", "page_token requires page_size")
	case !r.Allows(kb.FeatureSearchStages):
		return kb.UpgradeUnfinished()
	}
	token := &nodev1.SearchPageToken{Request: r.fingerprint(), Revisions: make([]int64, len(r.members))}
	if req.GetPageToken() != "" {
		data, err := base64.RawURLEncoding.DecodeString(req.GetPageToken())
		if err != nil || proto.Unmarshal(data, token) != nil || token.GetRequest() != r.fingerprint() ||
			len(token.GetRevisions()) != len(r.members) || len(token.GetSeen()) >= maxPagedHits {
			return invalid(
				apierror.ReasonPageTokenInvalid,
				"page_token",
				"the page token is invalid, or belongs to another query, filter or knowledge base; start again from the first page",
			)
		}
	}
	for i, m := range r.members {
		m.part.Seen, m.part.Revision = token.GetSeen(), token.GetRevisions()[i]
	}
	r.page, r.size = token, min(int(req.GetPageSize()), maxPagedHits-len(token.GetSeen()))
	r.request.Retrieval.TopN = new(int32(min(r.size+1, maxHits))) // one more shows whether a next page exists
	return nil
}

// fingerprint hashes what must not change between pages.
func (r *run) fingerprint() uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%q %q", r.request.GetQuery(), r.request.GetFilter())
	for _, m := range r.members {
		_, _ = fmt.Fprintf(h, " %s", m.name)
	}
	return h.Sum64()
}

// closePage sets the token for the page after out. found is the number of hits before they were cut to the page.
func (r *run) closePage(out *granaryv1.SearchResponse, found int) {
	token := r.page
	for i, m := range r.members {
		if token.Revisions[i] == 0 {
			token.Revisions[i] = m.reply.GetSearch().GetRevision()
		}
	}
	out.Revision = token.Revisions[0]
	for _, h := range out.GetHits() {
		token.Seen = append(token.Seen, retrieval.HitKey(h.GetDocument(), int(h.GetChunk()), h.GetGroup()))
	}
	switch {
	case found <= r.size && found < maxHits:
	case len(token.Seen) >= maxPagedHits:
		out.Message = joinMessages(
			out.GetMessage(),
			fmt.Sprintf("paging ends after %d hits; narrow the query or add a filter", maxPagedHits),
		)
	default:
		data, _ := proto.Marshal(token) // never fails
		out.NextPageToken = base64.RawURLEncoding.EncodeToString(data)
	}
}
