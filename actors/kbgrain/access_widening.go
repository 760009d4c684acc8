package kbgrain

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// reviewWidening warns of a decision that admits more readers, or refuses it if the caller wants to ask its user
// first. Every write passes here, so no route can replace a rule unnoticed.
func reviewWidening(b *base, m *nodev1.KnowledgeBaseCall, d *decision) error {
	h := m.GetHeader()
	if h.GetInternal() { // a connector's run follows its source, and has nobody to tell
		return nil
	}

	d.warnAll(describeMissedMembers(b.kb, slices.Concat(d.leading, d.events)))
	d.warnAll(describeUnprotectedFolders(b, m, d.events))

	var ways []string
	w := b.kb.Access.Widening(slices.Concat(d.leading, d.events))
	if len(w.Principals) > 0 {
		// Only of many records does the caller not know which it is. Otherwise all files of a folder get the same
		// text, which a client shows once.
		if m.GetUpsertDocuments() == nil && m.GetCommitDraft() == nil {
			w.Documents = nil
		}
		ways = append(ways, describeWidening(w, b.seesAll(h)))
	}
	if len(w.Folders) > 0 {
		ways = append(
			ways,
			"documents leave the restricted folder "+wire.NameSome(
				w.Folders,
			)+", whose rule then no longer protects them",
		)
	}
	if d.widensBySettings {
		ways = append(ways, "the connector's new settings may admit more readers from its next run on")
	}
	if len(ways) == 0 {
		return nil
	}

	warnings, err := wire.ReportWidening(h, "This change widens access: "+strings.Join(ways, "; ")+".")
	d.warnAll(warnings)
	return err
}

// describeWidening names principals only to a caller who sees all documents, because they tell what the earlier rule
// had.
func describeWidening(w kb.Widening, namesPrincipals bool) string {
	text := "the new rule may admit readers whom the earlier one excluded"
	switch {
	case w.Unrestricted != "":
		text = fmt.Sprintf("without the rule of the folder %q, its documents that have no other rule are open to "+
			"every viewer of the knowledge base, and to its public keys", w.Unrestricted)
	case w.Public:
		text = "without a rule, every viewer of the knowledge base is admitted, and so are its public keys"
	case slices.Contains(w.Principals, kb.Everyone):
		text = "the earlier rule is replaced, which admits everyone who is not denied"
	case namesPrincipals:
		text += ": " + wire.NameSome(w.Principals)
	}

	if len(w.Documents) > 0 {
		text += " (documents: " + wire.NameSome(w.Documents) + ")"
	}
	return text
}
