package transfer

import (
	"io"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/kb"
)

// Bounds of the documents that an import adds in one commit, and of the sources that it stores in one. They keep the
// knowledge base's mailbox responsive. The idempotency keys of an import depend on them.
const (
	maxGroupDocuments = 500 // fills a batch of ingestion, and so its embedding request
	maxGroupBytes     = 1 << 20
)

// grouper divides the documents of an archive into groups, each of which is one call with one idempotency key. The
// groups depend only on the archive, so that a repeated import has the same.
type grouper struct {
	number           int // of the current group, from 1 on
	documents, bytes int // in it
}

// place returns the group of the next document. It must also be called for a document that has expired.
func (g *grouper) place(d *archive.Document) int {
	if g.number == 0 || g.documents == maxGroupDocuments || g.bytes >= maxGroupBytes {
		*g = grouper{number: g.number + 1}
	}

	g.documents++
	g.bytes += len(d.DisplayName) + len(d.Origin) + len(d.URL) + len(d.Access) + kb.MetadataBytes(d.Metadata)
	for key, value := range d.TypedMetadata {
		g.bytes += len(key) + len(value)
	}
	return g.number
}

// smallSources collects sources that are stored together.
type smallSources struct {
	hashes   []string
	contents [][]byte
	bytes    int
}

func (im *importer) addSmallSource(sha string, r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}

	s := &im.small
	s.hashes = append(s.hashes, sha)
	s.contents = append(s.contents, content)
	s.bytes += len(content)
	if len(s.contents) < maxGroupDocuments && s.bytes < maxGroupBytes {
		return nil
	}
	return im.storeSmallSources()
}

func (im *importer) storeSmallSources() error {
	s := im.small
	if len(s.contents) == 0 {
		return nil
	}
	im.small = smallSources{}

	stored, err := im.Blobs.PutBlobs(im.ctx, caller.FromContext(im.ctx).Principal.Tenant, s.contents)
	if err != nil {
		return err
	}
	for i, info := range stored {
		im.blobs[s.hashes[i]] = info
	}
	return nil
}
