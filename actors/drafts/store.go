package drafts

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// draftStore persists the drafts of a knowledge base in the TTL store. A draft is a head and pages of
// sources, so that no value is large.
type draftStore struct {
	shelf  storeapi.TTLStore
	tenant string
	uid    string
	now    func() time.Time
	stored map[string][][sha256.Size]byte // checksums of the stored pages, by draft
}

// draftHead is the value stored under a draft's key.
type draftHead struct {
	kb.Draft
	Pages int `json:"pages"`
}

// pageBytes is the target size of a page. A page with a single source may be larger.
const pageBytes = 256 << 10

func (s *draftStore) key(id string, page int) string {
	if page == 0 {
		return "draft/" + s.uid + "/" + id
	}
	return "draft/" + s.uid + "/" + id + "/" + strconv.Itoa(page)
}

// load reads a draft. It returns a *apierror.Error if the draft is missing, expired or incomplete.
func (s *draftStore) load(ctx context.Context, id string) (*kb.Draft, error) {
	var head draftHead
	if err := s.get(ctx, id, 0, &head); err != nil {
		return nil, err
	}
	if !head.Expires.After(s.now()) {
		return nil, kb.NoDraft(id)
	}
	d := &head.Draft
	for page := 1; page <= head.Pages; page++ {
		var sources []*kb.DraftSource
		if err := s.get(ctx, id, page, &sources); err != nil {
			return nil, err
		}
		d.Sources = append(d.Sources, sources...)
	}
	s.setChecksums(id, make([][sha256.Size]byte, head.Pages)) // zero checksums: the next save rewrites every page
	return d, nil
}

func (s *draftStore) get(ctx context.Context, id string, page int, to any) error {
	data, err := s.shelf.GetEntry(ctx, s.tenant, s.key(id, page))
	if errors.Is(err, storeapi.ErrNotFound) || errors.Is(err, storeapi.ErrCorrupt) {
		return kb.NoDraft(id) // drafts are not durable, so a corrupt one counts as lost
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, to); err != nil {
		return kb.NoDraft(id)
	}
	return nil
}

// save writes the changed pages of a draft. It writes the head last, so that the head never refers to a
// missing page.
func (s *draftStore) save(ctx context.Context, d *kb.Draft) error {
	pages, err := pagesOf(d.Sources)
	if err != nil {
		return err
	}
	ttl := d.Expires.Sub(s.now())
	if ttl <= 0 {
		return kb.NoDraft(d.ID)
	}
	stored := s.stored[d.ID]
	sums := make([][sha256.Size]byte, len(pages))
	for i, page := range pages {
		if sums[i] = sha256.Sum256(page); i < len(stored) && sums[i] == stored[i] {
			continue
		}
		delete(s.stored, d.ID) // the checksums are unknown until every write has succeeded
		if err := s.shelf.PutEntry(ctx, s.tenant, s.key(d.ID, i+1), page, ttl); err != nil {
			return err
		}
	}
	head, err := json.Marshal(draftHead{Draft: *d, Pages: len(pages)})
	if err != nil {
		return fmt.Errorf("encode draft: %w", err)
	}
	if err := s.shelf.PutEntry(ctx, s.tenant, s.key(d.ID, 0), head, ttl); err != nil {
		return err
	}
	for page := len(pages) + 1; page <= len(stored); page++ {
		if err := s.shelf.DeleteEntry(ctx, s.tenant, s.key(d.ID, page)); err != nil {
			return err
		}
	}
	s.setChecksums(d.ID, sums)
	return nil
}

func (s *draftStore) setChecksums(id string, sums [][sha256.Size]byte) {
	if s.stored == nil {
		s.stored = make(map[string][][sha256.Size]byte)
	}
	s.stored[id] = sums
}

// pagesOf encodes sources as JSON arrays of about pageBytes each.
func pagesOf(sources []*kb.DraftSource) (pages [][]byte, err error) {
	var page []byte
	for _, s := range sources {
		data, err := json.Marshal(s)
		if err != nil {
			return nil, fmt.Errorf("encode draft source: %w", err)
		}
		if len(page) > 0 && len(page)+len(data) > pageBytes {
			pages, page = append(pages, append(page, ']')), nil
		}
		sep := byte(',')
		if len(page) == 0 {
			sep = '['
		}
		page = append(append(page, sep), data...)
	}
	if len(page) > 0 {
		pages = append(pages, append(page, ']'))
	}
	return pages, nil
}

// drop removes a draft.
func (s *draftStore) drop(ctx context.Context, d *kb.Draft) error {
	delete(s.stored, d.ID)
	pages, err := pagesOf(d.Sources)
	for page := 0; page <= len(pages) && err == nil; page++ {
		err = s.shelf.DeleteEntry(ctx, s.tenant, s.key(d.ID, page))
	}
	return err
}
