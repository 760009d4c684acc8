package doc

import (
	"path"
	"slices"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// isRefusal reports whether an access rule has refused one file. Unlike a missing role, that says nothing about the rest.
func isRefusal(err error) bool { return cmdutil.ReasonOf(err) == apierror.ReasonAllDocumentsRequired }

func (ad *adder) noteRefused(s step) {
	ad.mu.Lock()
	defer ad.mu.Unlock()
	ad.refused = append(ad.refused, s)
}

// withoutEarlierCopies leaves out the documents that a refused file may have been meant to replace: those with its name
// or its content. Deleting them would leave no copy.
func (ad *adder) withoutEarlierCopies(missing []*granaryv1.Document) []*granaryv1.Document {
	if len(missing) == 0 {
		return nil
	}

	names, hashes := make(map[string]bool), make(map[string]bool)
	for _, s := range ad.refused {
		names[path.Base(s.from)], hashes[s.hash] = true, true
	}

	return slices.DeleteFunc(slices.Clone(missing), func(d *granaryv1.Document) bool {
		isCopy := names[path.Base(d.GetOrigin())] ||
			d.GetSizeBytes() > 0 && d.GetSha256() != "" && hashes[d.GetSha256()]
		if isCopy {
			ad.show.note("kept " + d.GetDisplayName() + ", because a refused file has its name or its content")
		}
		return isCopy
	})
}
