package kbgrain

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// decideAddEach decides a list of additions as decideAddDocument would one after another, for one commit.
func decideAddEach(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	if err := g.kb.Exists(); err != nil {
		return decision{}, err
	}

	list := m.GetAddEach().GetDocuments()
	outcomes := make([]kb.AddOutcome, len(list))
	var valid []kb.AddRequest
	var positions []int // of the valid requests in the list
	for i, a := range list {
		request, err := g.admitAddition(a)
		if outcomes[i].Err = err; err == nil {
			valid = append(valid, request)
			positions = append(positions, i)
		}
	}

	decided, err := g.kb.AddEach(valid)
	if err != nil {
		return decision{}, err
	}

	d := decision{reply: func() *nodev1.KnowledgeBaseReply { return addEachReply(g, list, outcomes) }}
	for i, outcome := range decided {
		outcomes[positions[i]] = outcome
		d.events = append(d.events, g.withDerived(outcome.Events, list[positions[i]].GetSource())...)
	}
	return d, nil
}

func addEachReply(g *kbGrain, list []*nodev1.AddDocument, outcomes []kb.AddOutcome) *nodev1.KnowledgeBaseReply {
	out := &nodev1.AddEachResults{}
	for i, outcome := range outcomes {
		result := &nodev1.AddEachResult{}
		switch {
		case outcome.Err != nil:
			result.Error = wire.ErrorProto(outcome.Err)
		case !list[i].GetDistinct(): // an import has no use for the document, and the reply is stored
			result.Added = &nodev1.AddDocumentResult{
				Document:  g.documentProto(g.kb.Document(outcome.ID)),
				Duplicate: outcome.Exists,
				Updated:   outcome.Updated,
			}
		}
		out.Results = append(out.Results, result)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AddEach{AddEach: out}}
}
