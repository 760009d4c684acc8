package personal

import "context"

// Kind is one kind of personal content. Its texts are a row of the table in docs/concepts/personal-data.md.
type Kind struct {
	Name      string
	Readers   string // who may see it
	Retention string // how long it stays
	Exported  string // what an export has of it

	ErasedAt Occasion
	// Remains says what an erasure leaves of it, and why.
	Remains string

	// Prefixes are the beginnings of its keys in [Stores.Entries].
	Prefixes []string

	export func(context.Context, Stores, *Export) error
	erase  func(context.Context, Stores, *Counts) error
}

// Kinds returns all kinds, in the order in which they are erased.
func Kinds() []Kind {
	return []Kind{
		{
			Name:      "Stored answers",
			Readers:   "Only whoever asked, with the answer's ID",
			Retention: "72 hours",
			Exported:  "The questions",
			ErasedAt:  Removal,
			Prefixes:  []string{"answers/", "answer-texts/answers/"},
			export:    exportEach(exportStoredAnswers),
			erase:     eraseEach(eraseStoredAnswers),
		},
		{
			Name:      "Chat history",
			Readers:   "Only whoever asked. Editors see an answer that is shared with feedback",
			Retention: "30 days by default",
			Exported:  "The questions and titles",
			ErasedAt:  Removal,
			Prefixes:  []string{"conversations/", "titles/", "answer-texts/turns/"},
			export:    exportEach(exportChatHistory),
			erase:     eraseEach(eraseChatHistory),
		},
		{
			// They follow their questions, so that they also catch what was being written meanwhile.
			Name:      "Attachments",
			Readers:   "Only whoever asked",
			Retention: "As long as their question",
			Exported:  "The names, texts, spreadsheets and pictures, with their questions",
			ErasedAt:  Removal,
			Prefixes:  []string{"attachments/"},
			erase:     eraseEach(eraseAttachments),
		},
		{
			Name:      "Named entries of the answer log, and answers shared by token",
			Readers:   "Editors who may read all sources of the answer",
			Retention: "30 days by default",
			Exported:  "The questions",
			ErasedAt:  Removal,
			Prefixes:  []string{"answer-texts/review/"},
			export:    exportEach(exportAnswerLog),
			erase:     eraseEach(eraseAnswerLog),
		},
		{
			Name:      "Private uploads",
			Readers:   "Only whoever uploaded them",
			Retention: "Until they are deleted or expire",
			Exported:  "The files",
			ErasedAt:  Removal,
			Remains:   "A file that a document uses at that time stays, until an admin deletes it",
			export:    func(ctx context.Context, s Stores, _ *Export) error { return exportKept(ctx, s.Uploads) },
			erase:     func(ctx context.Context, s Stores, n *Counts) error { return eraseKept(ctx, s.Uploads, &n.Uploads) },
		},
		{
			// It is addressed to the editors, who may still be working on it when its author leaves.
			Name:      "Feedback",
			Readers:   "Editors, with the author's name",
			Retention: "As long as the knowledge base",
			Exported:  "All of it",
			ErasedAt:  Erasure,
			export:    func(ctx context.Context, s Stores, _ *Export) error { return exportKept(ctx, s.Feedback) },
			erase: func(ctx context.Context, s Stores, n *Counts) error {
				return eraseKept(ctx, s.Feedback, &n.Feedback)
			},
		},
		{
			Name:      "Anonymous entries of the answer log",
			Readers:   "Editors who may read all sources of the answer, with only the day",
			Retention: "30 days by default",
			Remains:   "They name nobody",
			Prefixes:  []string{"answer-texts/review/"},
		},
		{
			Name:      "Unanswered questions and top queries",
			Readers:   "Editors, with only the day. A member's question is a top query once three people have asked it",
			Retention: "30 days after their last use",
			Remains:   "They name nobody. Those that were part of the person's feedback are erased with it",
			Prefixes:  []string{"searches/"},
		},
		{
			Name:      "Audit log",
			Readers:   "Admins. It has who called which method when, and no question",
			Retention: "The log's retention period",
			Remains:   "It proves who accessed what, and is signed",
		},
	}
}

// exportEach exports a kind in [Stores.Entries] under each of the person's targets.
func exportEach(
	export func(ctx context.Context, s Stores, target string, out *Export) error,
) func(context.Context, Stores, *Export) error {
	return func(ctx context.Context, s Stores, out *Export) (err error) {
		for i := 0; s.Entries != nil && err == nil && i < len(s.Targets); i++ {
			err = export(ctx, s, s.Targets[i], out)
		}
		return err
	}
}

// eraseEach is [exportEach] for an erasure.
func eraseEach(
	erase func(ctx context.Context, s Stores, target string) (int, error),
) func(context.Context, Stores, *Counts) error {
	return func(ctx context.Context, s Stores, erased *Counts) (err error) {
		for i := 0; s.Entries != nil && err == nil && i < len(s.Targets); i++ {
			var n int
			n, err = erase(ctx, s, s.Targets[i])
			erased.Conversations += n
		}
		return err
	}
}

func exportKept(ctx context.Context, k Keeper) error {
	if k == nil {
		return nil
	}
	return k.Export(ctx)
}

func eraseKept(ctx context.Context, k Keeper, erased *int) (err error) {
	if k != nil {
		*erased, err = k.Erase(ctx)
	}
	return err
}
