package answers

import (
	"context"
	"maps"
	"path"
	"slices"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The sources of an answer are all documents that the LLM was given, because it does not cite all that it uses. A stored
// answer is erased with any of them, and is shown only to a caller who may still read their text.

const (
	// maxSources is the most documents that an answer can depend on and still be stored. Each costs a write.
	maxSources = 350
	// maxHistorySources is the share of earlier answers, whose sources add up in a long conversation.
	maxHistorySources = 150
)

// sourcesOf returns the versions of the documents that an answer may quote, or nil if they are unknown. sets, if any,
// cover all documents that the tools read.
func sourcesOf(e *evidence.Evidence, sets map[string]int64, history []storedTurn) map[string]int64 {
	if e.HasFacets && len(sets) == 0 {
		return nil
	}

	// The rules of an older version include those of the newer ones.
	out := make(map[string]int64)
	add := func(name string, version int64) {
		if known, ok := out[name]; name != "" && (!ok || version < known) {
			out[name] = version
		}
	}

	maps.Copy(out, sets)
	for _, h := range e.Hits {
		add(h.GetDocument(), h.GetVersion())
	}
	if len(sets) == 0 {
		for _, d := range e.Listed {
			add(d.GetDocument(), d.GetVersion())
		}
	}
	for _, t := range history { // also the derived queries can quote earlier answers
		for name, version := range t.Versions {
			add(name, version)
		}
	}

	if len(out) > maxSources {
		return nil
	}
	return out
}

// limitHistorySources drops the earlier answers whose sources would keep the next one from being stored.
func limitHistorySources(history []storedTurn) {
	sources := make(map[string]int64)
	for i, t := range slices.Backward(history) {
		maps.Copy(sources, t.Versions)
		if len(sources) > maxHistorySources && len(t.Versions) > 0 {
			history[i].dropAnswer()
		}
	}
}

// dropUnreadableAnswers removes the answers with a source that has since been deleted, or hidden from the caller, or from
// asUser if that is set.
func (s answers) dropUnreadableAnswers(ctx context.Context, turns []storedTurn, asUser *v1.EndUser) error {
	return dropAnswersUnless(ctx, turns, s.newSourceChecker(asUser).isReadable)
}

// dropOutdatedAnswers removes the answers that cite a document which has since been replaced. The LLM would repeat what
// the document no longer says.
func (s answers) dropOutdatedAnswers(ctx context.Context, turns []storedTurn, asUser *v1.EndUser) error {
	return dropAnswersUnless(ctx, turns, s.newSourceChecker(asUser).isCurrent)
}

func dropAnswersUnless(
	ctx context.Context,
	turns []storedTurn,
	keep func(context.Context, storedTurn) (bool, error),
) error {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	for i, t := range turns {
		switch ok, err := keep(ctx, t); {
		case err != nil:
			return err
		case !ok:
			turns[i].dropAnswer()
		}
	}
	return nil
}

// sourceChecker looks up the sources of some answers for one reader, each once.
type sourceChecker struct {
	answers answers
	asUser  *v1.EndUser

	documents map[string]*v1.Document // nil for one that is gone or hidden
	readable  map[sourceVersion]bool
}

type sourceVersion struct {
	name    string
	version int64
}

func (s answers) newSourceChecker(asUser *v1.EndUser) *sourceChecker {
	return &sourceChecker{
		answers:   s,
		asUser:    asUser,
		documents: make(map[string]*v1.Document),
		readable:  make(map[sourceVersion]bool),
	}
}

// isReadable reports whether the reader may still read all sources of a turn's answer.
func (c *sourceChecker) isReadable(ctx context.Context, t storedTurn) (_ bool, err error) {
	for _, name := range t.Documents {
		source := sourceVersion{name, t.Versions[name]}
		if _, known := c.readable[source]; !known {
			if c.readable[source], err = c.mayRead(ctx, source); err != nil {
				return false, err
			}
		}

		hasReusedID := c.documents[name] != nil && c.documents[name].GetCreateTime().AsTime().After(t.Asked)
		if !c.readable[source] || hasReusedID {
			return false, nil
		}
	}
	return true, nil
}

// isCurrent reports whether the documents that a turn's answer cites still have that text.
func (c *sourceChecker) isCurrent(ctx context.Context, t storedTurn) (bool, error) {
	cited := t.Cited
	if cited == nil {
		cited = t.Versions
	}

	for name, version := range cited {
		if _, isSet := parseDocumentSet(name); isSet {
			continue
		}
		if d, err := c.document(ctx, name); d == nil || d.GetSearchableVersion() != version {
			return false, err
		}
	}
	return true, nil
}

func (c *sourceChecker) mayRead(ctx context.Context, source sourceVersion) (bool, error) {
	if set, isSet := parseDocumentSet(source.name); isSet {
		hash, err := c.answers.hashDocumentSet(ctx, set, c.asUser)
		if hash != source.version || set.revision == 0 {
			return hash == source.version, err
		}
		return c.mayReadReplaced(ctx, path.Base(set.knowledgeBase), &nodev1.CheckReplacedText{Revision: set.revision})
	}

	d, err := c.document(ctx, source.name)
	if d == nil || d.GetSearchableVersion() == source.version {
		return d != nil, err
	}

	owner, err := rpc.DocumentOwner("name", source.name)
	if err != nil {
		return false, err
	}
	return c.mayReadReplaced(
		ctx,
		owner,
		&nodev1.CheckReplacedText{DocumentId: path.Base(source.name), Version: source.version},
	)
}

// mayReadReplaced asks a knowledge base about earlier text, which keeps its rule when a new version gets a wider one.
func (c *sourceChecker) mayReadReplaced(ctx context.Context, id string, check *nodev1.CheckReplacedText) (bool, error) {
	if !c.answers.Allows(kb.FeatureReplacedSources) {
		return false, nil
	}

	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CheckReplacedText{CheckReplacedText: check}}
	_, err := c.answers.AskKnowledgeBase(actingAs(ctx, c.asUser), id, call, "")
	if isUnreadable(err) {
		return false, nil
	}
	return err == nil, err
}

// document returns a document, or nil if it is gone or hidden.
func (c *sourceChecker) document(ctx context.Context, name string) (*v1.Document, error) {
	if d, known := c.documents[name]; known {
		return d, nil
	}

	reply, err := toolAPI{c.answers.base, c.asUser}.GetDocument(ctx, &v1.GetDocumentRequest{Name: name})
	if err != nil && !isUnreadable(err) {
		return nil, err
	}

	d := reply.GetDocument()
	if d.GetState() == v1.DocumentState_DOCUMENT_STATE_DELETING {
		d = nil
	}
	c.documents[name] = d
	return d, nil
}
