package answers

import (
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// nothingReadReply answers files without a question if none of them could be read. The end of the answer says why.
const nothingReadReply = "I could not read what you attached. What would you like to know?"

// supplyQuestion gives files without words the question that they imply. It rejects a request that has neither.
func supplyQuestion(req *v1.AskRequest) error {
	if strings.TrimSpace(req.GetQuestion()) == "" {
		if !slices.ContainsFunc(req.GetAttachments(), isCurrent) {
			return rpc.Invalid(apierror.ReasonRequestInvalid, "question",
				"question is required, unless a file is attached to it.")
		}
		req.Question = prompts.FileQuestion
	}

	// Nobody has asked this, so it belongs in no analytics and no log.
	req.Trial = req.GetTrial() || req.GetQuestion() == prompts.FileQuestion
	return nil
}
