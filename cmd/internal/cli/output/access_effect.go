package output

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxEffectItems is how many folders, readers or exceptions the text of an effect lists. The JSON has more.
const maxEffectItems = 8

// ShowAccessPreview is [Printer.Show] for the preview of a change of a rule.
func (o *Printer) ShowAccessPreview(res *granaryv1.PreviewAccessChangeResponse, err error) error {
	return o.Show(res, err, func() {
		o.Printf("%s", effectText(res.GetEffect()))
		o.Notef("Nothing was changed. To make the change, run the command without --dry-run.")
	})
}

// NoteEffect prints the effect of a change, which may be nil. It goes to standard error, because scripts read the
// command's result.
func (o *Printer) NoteEffect(effect *granaryv1.AccessEffect) {
	if effect != nil && !o.JSON {
		o.Notef("\n%s", strings.TrimSuffix(effectText(effect), "\n"))
	}
}

func effectText(effect *granaryv1.AccessEffect) string {
	var text strings.Builder
	section := func(label string, lines []string, total int) {
		shown := lines[:min(len(lines), maxEffectItems)]
		if total > len(shown) {
			shown = append(shown, fmt.Sprintf("and %d more", total-len(shown)))
		}
		for _, line := range shown {
			fmt.Fprintf(&text, "%-10s%s\n", label, OneLine(line))
			label = ""
		}
	}

	var folders []string
	for _, f := range effect.GetFolders() {
		folders = append(folders, fmt.Sprintf("%s (%d)", f.GetFolder(), f.GetDocumentCount()))
	}
	section("covers", []string{countDocuments(effect.GetDocumentCount())}, 1)
	section("folders", folders, int(effect.GetFolderCount()))

	gain, lose := "gains", "loses"
	if effect.GetListsOnly() {
		gain, lose = "may gain", "may lose"
	}
	gains := readerLines(effect.GetGains(), effect.GetPublicKeys(), (*granaryv1.PublicKeyEffect).GetGainedCount)
	losses := readerLines(effect.GetLosses(), effect.GetPublicKeys(), (*granaryv1.PublicKeyEffect).GetLostCount)
	section(gain, gains, len(gains))
	section(lose, losses, len(losses))

	notes := effectNotes(effect)
	section("note", notes, len(notes))
	return text.String()
}

func readerLines(
	readers []*granaryv1.ReaderEffect,
	keys []*granaryv1.PublicKeyEffect,
	countOf func(*granaryv1.PublicKeyEffect) int64,
) (lines []string) {
	for _, r := range readers {
		lines = append(lines, readerText(r)+": "+countDocuments(r.GetDocumentCount()))
	}

	for _, k := range keys {
		name := "public keys"
		if k.GetName() != "" {
			name = "the public key " + cmp.Or(k.GetDisplayName(), path.Base(k.GetName()))
		}
		if n := countOf(k); n > 0 {
			lines = append(lines, name+": "+countDocuments(n))
		}
	}

	if len(lines) == 0 {
		return []string{"nobody"}
	}
	return lines
}

func readerText(r *granaryv1.ReaderEffect) string {
	text := cmp.Or(strings.Join(r.GetPrincipals(), " and "), "other readers")
	if len(r.GetPrincipals()) > 1 {
		text = "those in " + text
	}

	var except []string
	for i, e := range r.GetExceptions() {
		if i == maxEffectItems {
			except = append(except, fmt.Sprintf("and %d more", len(r.GetExceptions())-i))
			break
		}
		except = append(except, readerText(e))
	}
	if len(except) > 0 {
		text += " (except " + strings.Join(except, ", ") + ")"
	}
	return text
}

// effectNotes returns what may be a mistake, but is not certain enough for a warning.
func effectNotes(effect *granaryv1.AccessEffect) (notes []string) {
	for _, group := range effect.GetUnknownGroups() {
		notes = append(notes, "No member of "+group+" is known. Check its spelling, unless tokens state this group.")
	}
	for _, e := range effect.GetExclusions() {
		if e.GetUncertain() {
			notes = append(notes, e.GetExplanation())
		}
	}
	if effect.GetPartial() {
		notes = append(notes, "There are too many readers or rules to check them all, so others may gain or lose too.")
	}
	return notes
}

func countDocuments(n int64) string { return Plural(int(n), "document") }
