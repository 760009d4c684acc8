package members

import (
	"context"
	"fmt"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// describeAllowedDocuments tells what a new member gets of the documents whose rules already allow their address.
func (s members) describeAllowedDocuments(ctx context.Context, m *v1.Member) (warnings []string) {
	email := m.GetEmail()
	present := kb.UserPrefix + email
	if holders := m.GetEarlierHolders(); len(holders) > 0 {
		warnings = []string{fmt.Sprintf("The address had an earlier holder, whose documents the member does not get. "+
			"If this is the same person, run: granary member move-grants %s %[1]s", email)}

		last := holders[len(holders)-1]
		if last.GetVacant() {
			warnings = append(warnings, fmt.Sprintf("To give them only what was granted since that holder left, run: "+
				"granary member move-grants '%s' %s", last.GetPrincipal(), email))
		}

		// A withdrawn invitation leaves its grants in the present period.
		present = principal.Since(present, last.GetEndTime().AsTime())
	}

	var places []string
	count := &nodev1.KnowledgeBaseCall_CountAllowed{
		CountAllowed: &nodev1.CountAllowed{Principal: present},
	}
	read := &nodev1.KnowledgeBaseCall{Operation: count}
	isComplete := s.Survey(ctx, read, func(id string, counted *nodev1.KnowledgeBaseReply) {
		if n := counted.GetAllowedCount(); n > 0 {
			places = append(places, fmt.Sprintf("%d in %s", n, id))
		}
	})

	if len(places) > 0 {
		warnings = append(
			warnings,
			"The address inherits the documents whose access rules allow it: "+strings.Join(places, ", ")+".",
		)
	}
	if !isComplete {
		warnings = append(
			warnings,
			"Not every knowledge base could be checked for access rules that allow the address.",
		)
	}
	return warnings
}
