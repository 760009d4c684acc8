package answers

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/answertext"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxSetDocuments bounds a [documentSet], because each read of its answer lists it.
const maxSetDocuments = 10_000

// documentSet is the documents of a knowledge base that the caller sees, and that were added until some time. It is the
// source of an answer that cannot name each of its own, such as a sum over many records. In [storedTurn.Versions], a
// hash of the documents' ids stands for its version.
type documentSet struct {
	knowledgeBase string // resource name
	until         time.Time
	// revision is that of the texts that were read. Release 0.5.0 has none, and hashes their versions instead.
	revision int64
}

func (d documentSet) name() string {
	name := answertext.AnyDocument(d.knowledgeBase) + d.until.UTC().Format(time.RFC3339Nano)
	if d.revision > 0 {
		name += "@" + strconv.FormatInt(d.revision, 10)
	}
	return name
}

func parseDocumentSet(name string) (set documentSet, ok bool) {
	base, suffix, found := strings.Cut(name, answertext.AnyDocument(""))
	moment, number, _ := strings.Cut(suffix, "@")

	until, err := time.Parse(time.RFC3339Nano, moment)
	revision, _ := strconv.ParseInt(number, 10, 64) // 0 if there is none
	return documentSet{knowledgeBase: base, until: until, revision: revision}, found && err == nil
}

// documentSetsOf returns the hash of the current set of each knowledge base that was searched, by the set's name. It
// returns nil if a set is too large, or may not be what the tools have read.
func (s answers) documentSetsOf(ctx context.Context, req *v1.AskRequest, found *v1.SearchResponse) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	// A node of an earlier release would not erase the answer. This call fails until all nodes are upgraded.
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	if _, err := s.AskTenantWith(ctx, conversationSettingsCall(), header); err != nil {
		return nil
	}

	searched := found.GetKnowledgeBases()
	if len(searched) == 0 {
		searched = []*v1.SearchedKnowledgeBase{{KnowledgeBase: req.GetKnowledgeBase(), Revision: found.GetRevision()}}
	}

	sets := make(map[string]int64)
	for _, k := range searched {
		if k.GetErrorReason() != "" {
			continue
		}
		id, _, err := rpc.ParseKnowledgeBase("knowledge_base", k.GetKnowledgeBase())
		if err != nil {
			return nil
		}

		// A write since the search may have removed a document that a tool has read.
		listed, err := s.listDocuments(ctx, id, "", req.GetAsUser())
		if err != nil || listed.GetRevision() != k.GetRevision() || listed.GetDocumentCount() > maxSetDocuments {
			return nil
		}

		set := documentSet{knowledgeBase: "knowledgeBases/" + id, until: time.Now()}
		if s.Allows(kb.FeatureReplacedSources) {
			set.revision = listed.GetRevision()
		}
		sets[set.name()] = set.hash(listed)
	}
	return sets
}

// hashDocumentSet returns the hash that a set has now, or 0 if its knowledge base is gone or hidden.
func (s answers) hashDocumentSet(ctx context.Context, set documentSet, asUser *v1.EndUser) (int64, error) {
	filter := "created <= " + set.until.UTC().Format(time.RFC3339Nano)
	listed, err := s.listDocuments(ctx, set.knowledgeBase, filter, asUser)
	if isUnreadable(err) {
		return 0, nil
	}
	return set.hash(listed), err
}

// listDocuments lists more documents than the API allows its callers to.
func (s answers) listDocuments(
	ctx context.Context,
	knowledgeBase, filter string,
	asUser *v1.EndUser,
) (*v1.ListFacetsResponse, error) {
	return s.cfg.Searcher.ListFacets(actingAs(ctx, asUser), &v1.ListFacetsRequest{
		KnowledgeBase: knowledgeBase,
		Fields:        []string{"type"},
		Filter:        filter,
		MaxDocuments:  maxSetDocuments,
	})
}

func (d documentSet) hash(listed *v1.ListFacetsResponse) int64 {
	versions := make([]string, len(listed.GetDocuments()))
	for i, document := range listed.GetDocuments() {
		versions[i] = document.GetDocument()
		if d.revision == 0 {
			versions[i] += "@" + strconv.FormatInt(document.GetVersion(), 10)
		}
	}
	slices.Sort(versions)

	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q", listed.GetDocumentCount(), versions))
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// isUnreadable reports whether an error means that a source is gone or hidden.
func isUnreadable(err error) bool {
	return apierror.Is(err, apierror.ReasonDocumentNotFound) ||
		apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) ||
		apierror.Is(err, apierror.ReasonPermission) ||
		apierror.Is(err, apierror.ReasonAllDocumentsRequired)
}
