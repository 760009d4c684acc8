// Package answertext stores the answers of conversations so that they are erased with any document that they cite.
// Here an answer cites all documents that its LLM was given.
//
// An answer is an entry of its own, and each cited document has an entry that points to it. Entries are never
// rewritten, so concurrent erasures cannot undo each other.
package answertext

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Entries is the part of a [storeapi.TTLStore] that answers need.
type Entries interface {
	PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	GetEntry(ctx context.Context, tenant, key string) ([]byte, error)
	ListEntriesByPrefixes(ctx context.Context, tenant string, prefixes []string) ([]string, error)
	DeleteEntry(ctx context.Context, tenant, key string) error
}

// Store holds the answers of one tenant.
type Store struct {
	Entries Entries
	Tenant  string
}

const textPrefix = "answer-texts/"

// EntryKey returns the key of the entry that has the text of an answer.
func EntryKey(key string) string { return textPrefix + key }

// digest keeps names out of keys, which are not encrypted.
func digest(s string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(s))) }

const anyDocument = "documents/*"

// AnyDocument returns the name by which an answer cites all documents of a knowledge base, given its resource name.
// Whoever erases a document must also erase what cites this name. Text that follows the name is ignored.
func AnyDocument(knowledgeBase string) string { return knowledgeBase + "/" + anyDocument }

// citationPrefix starts the keys of the citations of a document, or of all documents of a knowledge base.
func citationPrefix(resource string) string {
	base, rest, isDocument := strings.Cut(strings.TrimPrefix(resource, "knowledgeBases/"), "/")
	if strings.HasPrefix(rest, anyDocument) {
		rest = anyDocument
	}

	prefix := "answer-citations/" + digest(base) + "/"
	if isDocument {
		prefix += digest(rest) + "/"
	}
	return prefix
}

// secondCitation ends the key of the citation of [AnyDocument] that follows the text.
const secondCitation = "-2"

// CitationKeys returns the keys of the entries by which [Store.Put] lets an answer cite some documents.
func CitationKeys(key string, documents []string) (keys []string) {
	for _, name := range documents {
		citation := citationPrefix(name) + digest(key)
		if keys = append(keys, citation); strings.Contains(name, anyDocument) {
			keys = append(keys, citation+secondCitation)
		}
	}
	return keys
}

// Put stores an answer that cites the documents with these resource names. One of them may have been erased
// meanwhile, so the caller checks them afterwards.
func (s Store) Put(ctx context.Context, key, text string, documents []string, ttl time.Duration) error {
	for _, name := range documents { // first and for longer, so that no text is without them
		if err := s.Entries.PutEntry(
			ctx,
			s.Tenant,
			citationPrefix(name)+digest(key),
			[]byte(key),
			ttl+time.Hour,
		); err != nil {
			return err
		}
	}
	if err := s.Entries.PutEntry(ctx, s.Tenant, textPrefix+key, []byte(text), ttl); err != nil {
		return err
	}

	// The erasure of an unrelated document may have removed a citation of [AnyDocument] before the text existed, which
	// the caller's check cannot notice. An erasure that finds this second citation also finds the text.
	for _, name := range documents {
		if !strings.Contains(name, anyDocument) {
			continue
		}
		second := citationPrefix(name) + digest(key) + secondCitation
		if err := s.Entries.PutEntry(ctx, s.Tenant, second, []byte(key), ttl+time.Hour); err != nil {
			return err
		}
	}
	return nil
}

// Get returns an answer, or "" if it has expired or was erased.
func (s Store) Get(ctx context.Context, key string) (string, error) {
	return s.read(ctx, textPrefix+key)
}

func (s Store) read(ctx context.Context, entry string) (string, error) {
	value, err := s.Entries.GetEntry(ctx, s.Tenant, entry)
	if errors.Is(err, storeapi.ErrNotFound) {
		return "", nil
	}
	return string(value), err
}

// WholeKey returns the key for the unabridged form of an answer, which can have more sources.
func WholeKey(key string) string { return key + "/whole" }

// Delete erases an answer in both forms, if it exists.
func (s Store) Delete(ctx context.Context, key string) error {
	return errors.Join(
		s.Entries.DeleteEntry(ctx, s.Tenant, textPrefix+WholeKey(key)),
		s.Entries.DeleteEntry(ctx, s.Tenant, textPrefix+key),
	)
}

// EraseCiting erases the answers that cite some documents or knowledge bases, given their resource names. Repeat it
// after an error.
func (s Store) EraseCiting(ctx context.Context, resources ...string) error {
	prefixes := make([]string, len(resources))
	for i, resource := range resources {
		prefixes[i] = citationPrefix(resource)
	}

	citations, err := s.Entries.ListEntriesByPrefixes(ctx, s.Tenant, prefixes)
	if err != nil {
		return err
	}
	for _, citation := range citations {
		key, err := s.read(ctx, citation)
		if key != "" {
			err = s.Delete(ctx, key)
		}
		if err == nil {
			err = s.Entries.DeleteEntry(ctx, s.Tenant, citation)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
