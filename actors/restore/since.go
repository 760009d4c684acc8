package restore

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A restore must not undo what the cluster has erased or revoked since the backup. For erasures, see deletions.go.
// Revocations are known from the present state of the tenant or knowledge base, while that exists.

// The wildcards in [Config.BringBack].
const (
	allItems    = "*"
	allMetadata = allItems + metadataSuffix
)

// bringsBack reports whether the operator wants an erased or revoked item back.
func (j *job) bringsBack(name string) bool {
	if slices.Contains(j.BringBack, name) {
		j.broughtBack.Store(name, true)
		return true
	}
	return slices.Contains(j.BringBack, allItems) || slices.Contains(j.BringBack, allMetadata) && isMetadataItem(name)
}

// warnOfUnknownItems reports the names in BringBack that had no effect, which are probably mistyped.
func (j *job) warnOfUnknownItems() {
	for _, item := range j.BringBack {
		if _, ok := j.broughtBack.Load(item); !ok && item != allItems && item != allMetadata {
			j.warn("--bring-back %q had no effect. Pass the whole name of an item that stays erased or revoked.", item)
		}
	}
}

// withhold reports whether an erased or revoked item stays so, and then lists it in the result.
func (j *job) withhold(name string) bool {
	if j.bringsBack(name) {
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.result.Withheld = append(j.result.Withheld, name)
	return true
}

// staysErased is withhold for an item that was deleted. A deletion before its creation was of another item.
func (j *job) staysErased(name string, created time.Time) bool {
	at, erased := j.erased[name]
	return erased && !at.Before(created) && j.withhold(name)
}

// finish completes the result.
func (j *job) finish() *granaryv1.RestoreBackupResponse {
	slices.Sort(j.result.Withheld)
	if j.result.Withheld = slices.Compact(j.result.GetWithheld()); len(j.result.GetWithheld()) > 0 {
		j.warn("Items that stay erased or revoked: %d. To get one back, restore again with --bring-back NAME.",
			len(j.result.GetWithheld()))
	}
	j.warnOfUnknownItems()
	return j.result
}

// continues reports whether a journal in the cluster extends the one in the backup.
func (j *job) continues(ctx context.Context, id storeapi.Identity) (bool, error) {
	var last [2][]storeapi.Event
	owner, err := j.From.Owner(ctx, id)
	for i, store := range []Store{j.From, j.To} {
		if err == nil {
			last[i], err = store.Events(ctx, id, max(0, owner.Head-1), 1)
		}
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	return len(last[0]) == 1 && len(last[1]) == 1 && bytes.Equal(last[0][0].Hash, last[1][0].Hash), err
}

// keepRevoked removes from a tenant of the backup the access that it has revoked since.
func (j *job) keepRevoked(ctx context.Context, source *tenant.Tenant) error {
	if continues, err := j.loadErasures(ctx); !continues {
		// Nothing tells which members were removed since, so none may sign in until an admin invites them again.
		if n := source.Members().ClearPasswords(); n > 0 {
			j.warn("Passwords of members not restored: %d. Remove the members who have left, "+
				"and send the others a link from granary member reset.", n)
		}
		return err
	}
	present, err := j.readTenant(ctx, j.To)
	if err == nil {
		source.KeepRevoked(present, j.withhold)
	}
	return err
}

// reapply deletes the documents that were erased since the backup, narrows rules, and repeats changes of metadata. The
// knowledge base is still invisible, and its grain erases the documents when it loads.
func (c *copier) reapply(ctx context.Context) error {
	if _, err := c.followSource(ctx); err != nil {
		return err
	}

	var present *kb.KB
	var metadata kb.MetadataChanges
	continues, err := c.continues(ctx, c.from)
	if continues {
		present, metadata, err = c.readNewer(ctx, c.To, c.source, c.source.Revision())
	}
	if err != nil {
		return err
	}

	var rules *ruleComparison
	if present == nil {
		c.warn(
			"The original knowledge base %s no longer exists here, so changes of access rules and metadata since the backup are not known. Set them again.",
			c.from.ID,
		)
	} else {
		c.warnOfOmittedMetadata(c.source, present, metadata)
		if rules, err = c.keepNamedRules(present); err != nil {
			return err
		}
		if err := c.keepConnectorRules(rules); err != nil {
			return err
		}
		if err := c.keepFolderRules(rules); err != nil {
			return err
		}
		if err := c.hideLostSources(rules); err != nil {
			return err
		}
		if err := c.keepFieldsHidden(present); err != nil {
			return err
		}
	}
	origin := c.origin()
	for d := range c.source.Documents.All { // members of archives have receipts and rules of their own
		if e := c.changeSince(c.state.Document(d.ID), rules); e != nil {
			err = c.add(origin, e)
		}
		if is, ok := metadata[d.ID]; ok && err == nil && c.state.Document(d.ID).State != kb.StateDeleting &&
			c.withhold(wire.DocumentName(c.from.ID, d.ID)+metadataSuffix) {
			err = c.add(origin, &kb.DocumentUpdated{ID: d.ID, Description: is})
		}
		if err == nil && len(c.pending.Events) >= grain.MaxBatchEvents {
			err = c.flush(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// changeSince returns the event that repeats a document's erasure or loss of readers, or nil. rules is nil if the
// knowledge base no longer exists.
func (c *copier) changeSince(d *kb.Document, rules *ruleComparison) kb.Event {
	name := wire.DocumentName(c.from.ID, d.ID)
	if d.State == kb.StateDeleting {
		return nil
	}
	if c.staysErased(name, d.Created) {
		return &kb.DocumentDeleteRequested{ID: d.ID, By: c.Header.GetPrincipal()}
	}

	if rules == nil {
		return nil
	}
	rule := c.chooseRule(name+accessSuffix, rules.compareDocument(d))
	if rule == nil {
		return nil
	}
	return &kb.DocumentAccessChanged{ID: d.ID, Access: rule}
}
