package restore

import (
	"context"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Hiding a field is a revocation, so a field that was hidden after the backup stays hidden.

const (
	hiddenFieldsSuffix = "/hiddenFields"
	hiddenFieldsPath   = "config.fields.hidden"
)

// widenedHiddenFields returns the settings that hide the fields of both states, and false if newer hides no more.
func widenedHiddenFields(older, newer *kb.KB) (settings.Config, bool) {
	was, is := older.Config().Fields.HiddenList(), newer.Config().Fields.HiddenList()
	if !settings.ParseHiddenFields(is).Exceeds(was) {
		return settings.Config{}, false
	}

	both := settings.MergeHiddenLists(was, is)
	return settings.Config{Fields: settings.FieldsConfig{Hidden: &both}}, true
}

// keepFieldsHidden hides in the copy the fields that the present knowledge base hides.
func (c *copier) keepFieldsHidden(present *kb.KB) error {
	config, widened := widenedHiddenFields(c.state, present)
	if !widened || !c.withhold(wire.KBName(c.from.ID)+hiddenFieldsSuffix) {
		return nil
	}

	events, err := c.state.Update("", kb.Patch{Config: config}, []string{hiddenFieldsPath})
	if err != nil {
		return err
	}
	return c.add(c.origin(), events[0])
}

// replayHiddenFields hides the fields that a newer backup hides.
func (r replayer) replayHiddenFields(ctx context.Context, present, newer *kb.KB) {
	config, widened := widenedHiddenFields(present, newer)
	if !widened {
		return
	}

	name := wire.KBName(present.ID())
	update := &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: name, Config: wire.ConfigProto(config)},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{hiddenFieldsPath}},
	}
	call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Update{Update: update}}
	r.repeatInKnowledgeBase(ctx, present.ID(), name+hiddenFieldsSuffix, call)
}
