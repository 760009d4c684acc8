package drafts

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// draftStore keeps the drafts of a knowledge base on the shelf: of each a head, and pages
// with its sources, so that no value is large.
type draftStore struct {
	shelf  journal.Shelf
	tenant string
	uid    string
	now    func() time.Time
	stored map[string][][sha256.Size]byte // pages as they are there, by draft
}

// draftHead is what is on the shelf under the name of a draft.
type draftHead struct {
	kb.Draft
	Pages int `json:"pages"`
}

// draftPage is about how many bytes a page has. One source may have more.
const draftPage = 256 << 10

func (s *draftStore) key(id string, page int) string {
	if page == 0 {
		return "draft/" + s.uid + "/" + id
	}
	return "draft/" + s.uid + "/" + id + "/" + strconv.Itoa(page)
}

// load reads a draft; a *kb.Error when there is none, or no whole one.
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
	s.note(id, make([][sha256.Size]byte, head.Pages)) // to be written anew
	return d, nil
}

func (s *draftStore) get(ctx context.Context, id string, page int, to any) error {
	data, err := s.shelf.GetShelf(ctx, s.tenant, s.key(id, page))
	if errors.Is(err, journal.ErrNotFound) || errors.Is(err, journal.ErrCorrupt) {
		return kb.NoDraft(id) // what cannot be read is lost, as all here may be
	}
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, to); err != nil {
		return kb.NoDraft(id)
	}
	return nil
}

// save writes what is new of a draft: its head last, so that it never names a page that is
// not there.
func (s *draftStore) save(ctx context.Context, d *kb.Draft) error {
	pages, err := pagesOf(d.Sources)
	if err != nil {
		return err
	}
	left := d.Expires.Sub(s.now())
	if left <= 0 {
		return kb.NoDraft(d.ID)
	}
	stored := s.stored[d.ID]
	sums := make([][sha256.Size]byte, len(pages))
	for i, page := range pages {
		if sums[i] = sha256.Sum256(page); i < len(stored) && sums[i] == stored[i] {
			continue
		}
		delete(s.stored, d.ID) // until all is written
		if err := s.shelf.PutShelf(ctx, s.tenant, s.key(d.ID, i+1), page, left); err != nil {
			return err
		}
	}
	head, err := json.Marshal(draftHead{Draft: *d, Pages: len(pages)})
	if err != nil {
		return fmt.Errorf("actors: encode a draft: %w", err)
	}
	if err := s.shelf.PutShelf(ctx, s.tenant, s.key(d.ID, 0), head, left); err != nil {
		return err
	}
	for page := len(pages) + 1; page <= len(stored); page++ {
		if err := s.shelf.DropShelf(ctx, s.tenant, s.key(d.ID, page)); err != nil {
			return err
		}
	}
	s.note(d.ID, sums)
	return nil
}

func (s *draftStore) note(id string, sums [][sha256.Size]byte) {
	if s.stored == nil {
		s.stored = make(map[string][][sha256.Size]byte)
	}
	s.stored[id] = sums
}

// pagesOf encodes sources, several to a page.
func pagesOf(sources []*kb.DraftSource) (pages [][]byte, err error) {
	var page []byte
	for _, s := range sources {
		data, err := json.Marshal(s)
		if err != nil {
			return nil, fmt.Errorf("actors: encode a source of a draft: %w", err)
		}
		if len(page) > 0 && len(page)+len(data) > draftPage {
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
		err = s.shelf.DropShelf(ctx, s.tenant, s.key(d.ID, page))
	}
	return err
}
