package accesseffect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Warnings have no counts and name no documents, so that all files of an upload get the same text, which a client shows
// once.

// maxExclusionWarnings keeps the warnings of a call within what proxies allow for headers.
const maxExclusionWarnings = 2

// coverageWarnings warns if the first rule of a folder covers no document, as after a typo, or also covers those in
// other places.
func coverageWarnings(change *kb.AccessChange, coverage *kb.Coverage) []string {
	restricted := change.Subject.Folder
	if restricted == "" || restricted == kb.RootFolder || change.Was != nil || change.Now == nil {
		return nil
	}

	covered := slices.DeleteFunc(slices.Sorted(maps.Keys(coverage.Folders)), func(folder string) bool {
		return !kb.FolderCovers(restricted, folder) // it has a verified answer
	})
	if len(covered) == 0 {
		return []string{kb.EmptyFolderWarning(restricted)}
	}

	elsewhere := slices.DeleteFunc(covered, func(folder string) bool { return kb.IsInFolder(folder, restricted) })
	if len(elsewhere) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The rule also covers %s, which may be the same folder under another path.",
		wire.NameSome(elsewhere))}
}

// exclusionWarnings warns of the principals that the change adds in vain, with one warning for each cause.
func (r Request) exclusionWarnings(exclusions []kb.Exclusion) (warnings []string) {
	var causes []kb.Exclusion
	principals := make(map[kb.Exclusion][]string)
	for _, e := range exclusions {
		if !e.IsNew || e.IsUncertain {
			continue
		}

		cause := kb.Exclusion{Folder: e.Folder, IsDenied: e.IsDenied}
		if principals[cause] == nil {
			causes = append(causes, cause)
		}
		principals[cause] = append(principals[cause], e.Principal)
	}

	for _, cause := range first(causes, maxExclusionWarnings) {
		warnings = append(warnings, r.explain(cause, principals[cause]))
	}
	return warnings
}

// explain describes why some principals are excluded, and how to admit them.
func (r Request) explain(e kb.Exclusion, principals []string) string {
	who, above := wire.NameSome(principals), describeFolder(e.Folder)
	if e.IsUncertain {
		return fmt.Sprintf("Allowing %s has an effect only for readers who also pass the rule of %s. "+
			"That depends on the members of groups.", who, above)
	}

	text := fmt.Sprintf("Allowing %s has no effect, because readers must also pass the rule of %s.", who, above)
	if e.Folder == "" {
		return text + " Allow them on that source too."
	}

	// Only an allow list can be extended without admitting others: a deny list may have the reader's group.
	switch {
	case !r.IsAdmin:
		text += " An admin can admit them to all of it."
	case e.IsDenied:
		text += " That rule denies them, which no other rule can override."
	default:
		text += fmt.Sprintf(" To admit them to all of it, run: granary folder set-access %s %s --add-allow %s.",
			r.KnowledgeBase, shellQuoted(e.Folder), shellQuoted(principal.Unqualified(principals[0])))
	}

	switch subject := r.Change.Subject; {
	case e.Folder == kb.RootFolder || subject.NamedRule != "":
	case subject.Path() != "":
		text += " To share only this part, move it out of there."
	default:
		text += " To share only one file, move it out of there, or add a copy: " + fmt.Sprintf(
			"granary doc add %s - --name NAME --allow %s < FILE",
			r.KnowledgeBase,
			shellQuoted(principal.Unqualified(principals[0])),
		)
	}
	return text
}

func describeFolder(folder string) string {
	switch id, isTop := kb.ConnectorOfFolder(folder); {
	case folder == "":
		return "a source of the verified answer"
	case folder == kb.RootFolder:
		return "the whole knowledge base"
	case isTop:
		return fmt.Sprintf("the connector %q", id)
	}
	return fmt.Sprintf("the folder %q", folder)
}

// shellQuoted returns a text as one word of a POSIX shell.
func shellQuoted(text string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@:/._-"
	if strings.Trim(text, plain) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

func (r Request) publicKeyWarnings(effect *granaryv1.AccessEffect) []string {
	var names []string
	for _, k := range effect.GetPublicKeys() {
		if k.GetLostCount() > 0 {
			names = append(names, cmp.Or(k.GetDisplayName(), wire.ResourceID(k.GetName())))
		}
	}
	if len(names) == 0 {
		return nil
	}

	keys := "Public keys"
	if r.IsTenantAdmin {
		keys += " (" + wire.NameSome(names) + ")"
	}
	return []string{keys + " lose the documents that get this rule, so visitors of a website no longer find them. " +
		"A public key passes no rule, even one that allows everyone. To keep documents public, leave them without one."}
}
