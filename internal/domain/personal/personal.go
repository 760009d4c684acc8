// Package personal lists every kind of content that a person leaves by asking, and is the one way to export or erase
// it. Removing a member, erasing a user, their export and the replay of a restore all go through [Kinds].
//
// To keep something new about a person, add its kind there. Tests fail for a stored entry that belongs to no kind, for
// a kind that can neither be erased nor says why, and for a manual whose table differs from the list.
//
// Authority: none over access. The caller decides who the person is, see [tenant.People].
package personal

import (
	"context"
	"fmt"

	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/chathistory"
)

// Stores is where one person's content is.
type Stores struct {
	Tenant string

	// Entries has what expires, under each of Targets. Those are the targets of the person's erasure receipts
	// (kb.UserTarget), since the replay of an erasure knows no more. Entries may be nil.
	Entries chathistory.Entries
	Targets []string

	// The grains keep these kinds, and record each erasure in their journals. A replay repeats those events, and leaves
	// these nil.
	Feedback Keeper
	Uploads  Keeper
}

// Keeper reaches one kind of a person's content through the grains.
type Keeper interface {
	// Export adds the content to the keeper's own result.
	Export(ctx context.Context) error
	// Erase returns the number of erased items.
	Erase(ctx context.Context) (int, error)
}

// Export is a person's content in [Stores.Entries]. It has no answers, because they quote documents that may have been
// erased or restricted since.
type Export struct {
	Conversations   []Conversation
	LoggedQuestions []string
}

// IsEmpty reports whether nothing was found.
func (e Export) IsEmpty() bool { return len(e.Conversations)+len(e.LoggedQuestions) == 0 }

// Conversation is a saved conversation, or the turns that were stored with one answer.
type Conversation struct {
	Title       string
	Questions   []string
	Attachments []*attachment.File
}

// Counts says how much was erased.
type Counts struct {
	Conversations int // also stored answers, and entries of the answer log
	Feedback      int
	Uploads       int
}

// Occasion is why content is erased. A higher value erases more.
type Occasion uint8

const (
	// Never is for a kind that names nobody.
	Never Occasion = iota
	// Removal ends a membership.
	Removal
	// Erasure is a person's request to be forgotten.
	Erasure
)

// Export returns all that the person has left.
func (s Stores) Export(ctx context.Context) (out Export, _ error) {
	for _, kind := range Kinds() {
		if kind.export == nil {
			continue
		}
		if err := kind.export(ctx, s, &out); err != nil {
			return Export{}, fmt.Errorf("export %s: %w", kind.Name, err)
		}
	}
	return out, nil
}

// Erase erases the kinds that an occasion covers. Repeat it after an error.
func (s Stores) Erase(ctx context.Context, why Occasion) (erased Counts, _ error) {
	for _, kind := range Kinds() {
		if kind.ErasedAt == Never || kind.ErasedAt > why {
			continue
		}
		if err := kind.erase(ctx, s, &erased); err != nil {
			return erased, fmt.Errorf("erase %s: %w", kind.Name, err)
		}
	}
	return erased, nil
}
