package restore

import (
	"context"
	"regexp"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbgrain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// copier writes one knowledge base under the fence of its reservation.
type copier struct {
	*job
	source         *kb.KB
	from           storeapi.Identity
	fence          storeapi.Fence
	storageVersion int64
	uid            string

	state        *kb.KB         // the fold of the written and pending events
	hash         []byte         // of its last event
	pending      storeapi.Batch // not written yet
	shift        int64          // added to the sequence numbers of the backup
	blobs        map[string]string
	missingFiles []string // that were being deleted
	feedback     []copiedFeedback
}

// isInPlace reports whether the copy takes the name of its source. Nothing can be deleted there while it is reserved.
func (c *copier) isInPlace() bool { return c.from == c.fence.Identity }

func (c *copier) run(ctx context.Context) error {
	// The reservation may have waited for the erasure of the source.
	if _, err := c.followKnowledgeBase(ctx, c.from.ID); err != nil {
		return err
	}
	if err := c.prepareTenant(ctx); err != nil {
		return err
	}
	from, err := c.From.Owner(ctx, c.from)
	if err != nil {
		return err
	}
	to, err := c.To.Owner(ctx, c.fence.Identity)
	if err != nil {
		return err
	}
	c.state = kb.New(c.fence.Identity.ID)
	c.state.ResetTo(to.Head)
	c.hash, c.shift, c.pending.Head = to.Hash, to.Head-from.Erased, to.Head
	err = replay(
		ctx,
		c.From,
		c.from,
		storeapi.Chain{Seq: from.Erased, Hash: from.Anchor},
		func(e storeapi.Event) error { return c.copyEvent(ctx, e) },
	)
	for _, e := range c.state.AlignOrigins(c.source) {
		if err == nil {
			err = c.add(c.origin(), e)
		}
	}
	if err == nil {
		err = c.reapply(ctx)
	}
	if err != nil {
		return err
	}
	return c.publish(ctx)
}

// prepareTenant checks the storage quota and creates a missing workspace. Using the default
// workspace instead could expose the knowledge base to other users.
func (c *copier) prepareTenant(ctx context.Context) error {
	_, err := c.askTenant(ctx, "", &nodev1.TenantCall{Operation: &nodev1.TenantCall_CheckStorage{
		CheckStorage: &nodev1.CheckStorage{Bytes: c.source.StoredBytes()}}})
	workspace := c.source.Workspace()
	if err != nil || workspace == kb.DefaultWorkspace {
		return err
	}
	_, err = c.askTenant(ctx, "workspace/"+workspace, &nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateWorkspace{
		CreateWorkspace: &granaryv1.CreateWorkspaceRequest{WorkspaceId: workspace}}})
	if apierror.Is(err, apierror.ReasonWorkspaceExists) {
		return nil
	}
	return err
}

// blobReference matches a blob id in an encoded event.
var blobReference = regexp.MustCompile(`"blob":"[0-9a-f-]{36}"`)

// copyEvent adapts an event to the new incarnation. The bulk data is copied right after the
// creation: from then on an erasure finds it, and the later events need the new blob ids.
func (c *copier) copyEvent(ctx context.Context, e storeapi.Event) error {
	const prefix = `"blob":"`
	event, err := event.Decode(e.Type, blobReference.ReplaceAllFunc(e.Data, func(match []byte) []byte {
		if id, ok := c.blobs[string(match[len(prefix):len(match)-1])]; ok {
			return []byte(prefix + id + `"`)
		}
		return match // deleted before the backup
	}))
	if err != nil {
		return err
	}

	// The backup of an earlier release still describes the documents that were erased before it.
	if storeapi.IsRedactable(e.Type) && c.source.Documents.View().IsDeleted(kb.Subject(event), e.Seq) {
		kb.Redact(event)
	}

	switch ev := event.(type) {
	case *kb.Created:
		ev.UID, ev.Importing = c.uid, kb.RestoreMarker
		c.pending.SetWakeups = []storeapi.Wakeup{{Key: grain.WakeWork, Due: time.Now().Add(grain.WakeAfter)}}
		if err := c.add(e, ev); err != nil {
			return err
		}
		if err := c.flush(ctx); err != nil {
			return err
		}
		return c.copyData(ctx)
	case *kb.Imported: // would remove the marker
		event = &kb.Registered{}
	case *kb.FeedbackGiven:
		if !ev.IsErased() && c.isUserErased(ev.Author(e.Principal), e.Time) {
			*ev = kb.FeedbackGiven{}
		}
	case *kb.FeedbackErased:
		for i := range ev.Seqs {
			ev.Seqs[i] += c.shift
		}
	case *kb.FeedbackReviewed:
		for i := range ev.Seqs {
			ev.Seqs[i] += c.shift
		}
	case *kb.TestRunRecorded:
		ev.Revision += c.shift
	}
	if err := c.add(e, event); err != nil || len(c.pending.Events) < grain.MaxBatchEvents {
		return err
	}
	return c.flush(ctx)
}

// add queues an event with the time and origin of e.
func (c *copier) add(e storeapi.Event, ev kb.Event) (err error) {
	if e.Type, e.Data, err = event.Encode(ev); err != nil {
		return err
	}
	e.Seq = c.state.Revision() + 1
	if f, ok := ev.(*kb.FeedbackGiven); ok && !f.IsErased() {
		c.feedback = append(c.feedback, newCopiedFeedback(e, f))
	}

	e.Hash = storeapi.Link(c.hash, c.fence.Identity, e)
	c.hash, c.pending.Events = e.Hash, append(c.pending.Events, e)
	return c.state.Apply(e.Seq, e.Time, ev)
}

// origin returns the time and caller of an event that the restore itself adds.
func (c *copier) origin() storeapi.Event {
	return storeapi.Event{
		Time:      time.Now().UTC().Truncate(time.Microsecond),
		Principal: c.Header.GetPrincipal(),
		RequestID: c.Header.GetRequestId(),
		Remote:    c.Header.GetRemote(),
	}
}

func (c *copier) flush(ctx context.Context) error {
	err := c.To.Append(ctx, c.fence, c.pending)
	c.pending = storeapi.Batch{Head: c.state.Revision()}
	return err
}

// publish registers the knowledge base with its tenant, and then makes it visible in one commit.
func (c *copier) publish(ctx context.Context) error {
	if err := c.flush(ctx); err != nil {
		return err
	}
	err := grain.FreezeKB(c.state, kb.FormatNewest, false).Save(ctx, c.To, c.fence, storeapi.Snapshot{
		Seq:  c.state.Revision(),
		Hash: c.hash,
	})
	if err == nil {
		err = c.register(ctx)
	}
	if err == nil {
		err = c.addLateDeletions(ctx)
	}
	if err != nil {
		return err
	}
	origin := c.origin()
	for _, event := range c.closingEvents() {
		if err := c.add(origin, event); err != nil {
			return err
		}
	}
	for d := range c.state.Documents.All {
		if d.IsDeadLetter() {
			c.pending.SetDeadLetters = append(c.pending.SetDeadLetters, storeapi.DeadLetter{
				Key:    d.ID,
				Name:   d.Name,
				Reason: d.Error.Reason,
				Since:  d.Updated,
			})
		}
	}
	if c.state.Idle() > 0 { // otherwise it could expire immediately
		c.pending.SetCounters = []storeapi.Counter{kbgrain.UseCounter(origin.Time)}
	}
	c.pending.Stored = &storeapi.StoredBytes{Day: storeapi.DayOf(origin.Time), Bytes: c.state.StoredBytes()}
	return c.flush(ctx)
}

func (c *copier) register(ctx context.Context) error {
	k := c.state
	_, err := c.askTenant(
		ctx,
		"",
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_Register{Register: &nodev1.RegisterKnowledgeBase{
			Id:          k.ID(),
			Uid:         c.uid,
			DisplayName: k.DisplayName(),
			CreateTime:  wire.Timestamp(k.CreatedAt()),
			Workspace:   k.Workspace(),
		}}},
	)
	if err != nil {
		return err
	}
	_, err = c.askTenant(
		ctx,
		"",
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_LeaseStorage{LeaseStorage: &nodev1.LeaseStorage{
			Id: k.ID(), Uid: c.uid, Version: c.storageVersion, Held: -1, Used: k.StoredBytes()}}},
	)
	return err
}

// closingEvents pauses scheduled syncs, deletes the documents of missing files, and removes the marker.
func (c *copier) closingEvents() []kb.Event {
	var events []kb.Event
	for _, s := range c.state.Connectors.All() {
		if s.Every > 0 && !s.Paused {
			paused := *s
			paused.Paused = true
			pause, _ := c.state.Connectors.Update(paused) // the connector exists and is valid
			events = append(events, pause...)
			c.warn("%s: the scheduled sync of site %s is paused.", c.state.ID(), s.ID)
		}
	}
	for _, file := range c.missingFiles {
		events = append(events, c.state.Documents.DropFile(file, grain.System.Principal, false)...)
	}
	return slices.Concat(events, []kb.Event{&kb.Registered{}, &kb.Imported{}})
}
