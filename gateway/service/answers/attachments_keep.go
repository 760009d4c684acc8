package answers

import (
	"context"
	"path"
	"slices"

	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The files of a question are kept for its follow-ups: with a saved turn, or under the key of a stored answer.

const (
	// maxQuestionsWithFiles bounds the keys that the check of a tenant's quota lists.
	maxQuestionsWithFiles = 50_000

	// One end user cannot take the room of all others.
	maxQuestionsWithFilesPerUser = 2000
	maxAttachmentBytesPerUser    = 100 << 20

	// maxRecalledBytes is how much of earlier questions' files a follow-up loads.
	maxRecalledBytes = 2 * (attachment.MaxTextBytes + attachment.MaxKeptContentBytes)
)

func (b *base) attachments(ctx context.Context) attachment.Store { return b.history(ctx).Attachments() }

// chooseKept decides whether follow-ups get the spreadsheets and pictures of some files, and checks the room for
// the rest. Where only the text fits, the question is still answered from all of them.
func (s answers) chooseKept(ctx context.Context, req *v1.AskRequest, files []*attachment.File) error {
	bytesLeft, hasContent := attachment.MaxKeptContentBytes, false
	for _, f := range files {
		size := len(f.Content())
		if f.KeepsOnlyText = size > bytesLeft || !s.Allows(kb.FeatureAttachmentContent); !f.KeepsOnlyText {
			bytesLeft -= size
			hasContent = hasContent || size > 0
		}
	}

	err := s.checkRoom(ctx, req, attachment.AsKept(files))
	if !hasContent || !apierror.Is(err, apierror.ReasonStorageLimit) {
		return err
	}

	for _, f := range files {
		f.KeepsOnlyText = true
	}
	return s.checkRoom(ctx, req, attachment.AsKept(files))
}

// checkRoom refuses files that the request would keep beyond a quota. They get only the storage that documents leave
// free, and reserve none, so that viewers cannot keep editors from uploading.
func (s answers) checkRoom(ctx context.Context, req *v1.AskRequest, files []*attachment.File) error {
	var userScope string
	switch owner, _ := s.historyOwner(ctx); {
	case len(files) == 0, !req.GetStore() && req.GetConversationId() == "":
		return nil
	case !s.Allows(kb.FeatureAttachments):
		return kb.UpgradeUnfinished()
	case req.GetStore():
		userScope = path.Dir(s.conversationKeys(ctx, req.GetAsUser(), "")[0])
	default:
		userScope = owner.Scope()
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	added := int64(attachment.TotalSize(files))

	if caller.FromContext(ctx).EndUser() != "" {
		own, err := s.attachments(ctx).Usage(ctx, userScope)
		if err != nil {
			return err
		}
		if own.Questions >= maxQuestionsWithFilesPerUser || own.Bytes+added > maxAttachmentBytesPerUser {
			return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonStorageLimit,
				"A user can keep the attachments of %d questions, with %d MiB. Delete a conversation first.",
				maxQuestionsWithFilesPerUser, maxAttachmentBytesPerUser>>20)
		}
	}

	all, err := s.attachments(ctx).Usage(ctx, "")
	if err != nil {
		return err
	}
	if all.Questions >= maxQuestionsWithFiles {
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonStorageLimit,
			"A tenant can keep the attachments of %d questions. Delete a conversation first.", maxQuestionsWithFiles)
	}

	// The tenant's own error has figures that a viewer may not see.
	check := &nodev1.TenantCall_CheckStorage{CheckStorage: &nodev1.CheckStorage{Bytes: all.Bytes + added}}
	_, err = s.askOwnTenant(ctx, &nodev1.TenantCall{Operation: check})
	if apierror.Is(err, apierror.ReasonStorageLimit) {
		return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonStorageLimit,
			"The storage quota has no room for the attachments. Delete a conversation first, or ask an admin.")
	}
	return err
}

// readReplacedAttachments returns the files of the turn that a request replaces, if any.
func (s conversations) readReplacedAttachments(ctx context.Context, req *v1.AskRequest) ([]*attachment.File, error) {
	if req.GetReplaceTurnId() == "" {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	turn, err := s.findTurn(
		ctx,
		&v1.SharedTurn{ConversationId: req.GetConversationId(), TurnId: req.GetReplaceTurnId()},
	)
	if turn == "" || err != nil {
		return nil, err
	}

	found, err := s.attachments(ctx).Find(ctx, string(turn))
	if err != nil {
		return nil, err
	}
	return s.attachments(ctx).Read(ctx, found[string(turn)])
}

// recallAttachments adds the files of the earlier turns, the latest first. Call release when the answer has ended.
func (a *answerStream) recallAttachments(ctx context.Context) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	store, stored := a.answers.attachments(ctx), attachmentKeysOf(a.history)
	questions := append(chathistory.Keys(a.saved.earlierKeys), stored...)
	found, err := store.Find(ctx, questions...)
	if err != nil {
		return nil, err
	}

	var bytes int64
	var isCrowded, isGone bool
	for _, question := range slices.Backward(questions) {
		pieces := found[question]
		isFull := bytes > 0 && bytes+pieces.Bytes() > maxRecalledBytes || len(a.attached.Files) >= attachment.MaxFiles
		if isFull && len(pieces) > 0 {
			isCrowded = true
			continue
		}

		files, err := store.Read(ctx, pieces)
		if err != nil {
			return nil, err
		}
		a.attached.Add(files...)
		bytes += pieces.Bytes()
		isGone = isGone || len(files) == 0 && slices.Contains(stored, question)
	}

	if isCrowded {
		a.attached.Gaps = append(a.attached.Gaps, "The oldest attachments of this conversation were left out.")
	}
	if isGone || len(a.attached.Files) == 0 && slices.ContainsFunc(a.history, storedTurn.isPrivate) {
		a.attached.Gaps = append(a.attached.Gaps, "An earlier attachment was deleted or has expired.")
	}

	if bytes == 0 {
		return func() {}, nil
	}
	return admission.Reserve(ctx, caller.FromContext(ctx).Principal.Tenant+"/attachments", bytes)
}

// attachmentKeysOf returns the keys of the latest stored answers among some turns that have files.
func attachmentKeysOf(turns []storedTurn) (keys []string) {
	for _, t := range turns {
		keys = append(keys, t.Attachments...)
	}

	// With one more than a follow-up reads, it notices that it leaves some out.
	return keys[max(0, len(keys)-attachment.MaxFiles-1):]
}

// storeAttachments keeps files with a stored answer. After a failure, its follow-ups say that the files are gone.
func (s answers) storeAttachments(ctx context.Context, key string, files []*attachment.File) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()

	// The answer or its user may have been erased meanwhile, too early to find the files.
	err := s.attachments(ctx).Put(ctx, key, files, conversationTTL)
	if err == nil {
		_, err = s.cfg.Conversations.GetEntry(ctx, caller.FromContext(ctx).Principal.Tenant, key)
	}
	if err != nil {
		s.Log.WarnContext(
			ctx,
			"failed to store attachments",
			"error",
			err,
			"cleanup",
			s.attachments(ctx).Erase(ctx, key),
		)
	}
}

// showAttachments gives some turns of a conversation the names of their files, and the text of the passages that they
// cite from any of its files. keys are all its turns.
func (s conversations) showAttachments(
	ctx context.Context,
	keys []chathistory.Turn,
	turns ...*v1.ConversationTurn,
) error {
	found, err := s.attachments(ctx).Find(ctx, chathistory.Keys(keys)...)
	if err != nil {
		return err
	}

	for question, pieces := range found {
		files, err := s.attachments(ctx).Read(ctx, pieces)
		if err != nil {
			return err
		}

		for _, turn := range turns {
			for _, f := range files {
				if turn.GetTurnId() == chathistory.Turn(question).ID() {
					turn.AttachmentNames = append(turn.AttachmentNames, f.Name)
				}
				fillPassages(turn.GetAnswer().GetFound().GetHits(), f)
			}
		}
	}
	return nil
}

func fillPassages(hits []*v1.Hit, f *attachment.File) {
	for _, h := range hits {
		if h.GetAttachment() == f.ID && int(h.GetChunk()) < len(f.Chunks) {
			h.Text = f.Chunks[h.GetChunk()].Text
		}
	}
}
