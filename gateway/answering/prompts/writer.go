package prompts

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
)

// Writer asks one model. It is safe for concurrent use.
type Writer struct {
	model  *llm.Client
	config *llm.Config // the model's

	style atomic.Int32 // how the model marks its reasoning

	slowRewrites, slowRephrasings, slowSQL slowStreak
}

// New returns a writer that asks model.
func New(model *llm.Client) *Writer { return &Writer{model: model, config: &model.Config} }

// Timeout returns the time limit of one call.
func (w *Writer) Timeout() time.Duration { return w.config.Timeout }

// End describes how an answer ended.
type End struct {
	Refused   bool // the model says that the passages do not answer the question
	Partial   bool // it says so of at least a part of the question, in each of its calls
	Cited     int  // statements with a citation
	Uncited   int  // statements without one
	Truncated bool // the answer was truncated

	Unread int    // required passages that the model did not get
	Model  string // as reported by the service

	Images []int // the passages whose pictures the model got, numbered from 1

	Fallback           Fallback
	ImageFallback      Fallback
	ConclusionFallback Fallback
}

// Budget returns how many bytes of passages the model reads in one call, and how many a question should require at most.
func (w *Writer) Budget() evidence.Budget {
	const fullParts = 6 // leaves room for the passages' headers
	return evidence.Budget{Prompt: w.config.MaxPrompt, Document: fullParts * w.config.MaxPrompt}
}

// Write generates an answer and passes each complete statement to emit. An error from emit stops
// the answer and is returned. Other errors are an [OverflowError], or those of [llm.Client.Complete].
//
// Required passages that exceed the prompt are read in parts, each of which adds its statements. The parts of
// attachments end with one conclusion.
func (w *Writer) Write(ctx context.Context, q Question, emit func(answercheck.Statement) error) (End, error) {
	q.Usage = cmp.Or(q.Usage, &llm.Usage{})
	all := End{Refused: true, Partial: true}
	checker, limit, before := q.newFigureChecker(), q.MaxTokens, q.Usage.Output
	images := newImagePicker(q, w.config.MaxImages)

	var found findings
	previous, said := strings.Join(q.Begun, ""), make(repeats)
	for parts := 1; ; parts++ {
		separate := previous != ""
		end, given, err := w.writePart(ctx, q.currentPart(), images, func(s answercheck.Statement) error {
			if said.has(q, s) {
				return nil
			}

			s.Unsupported = checker.Unsupported(s, q.offset)
			s.Renumber(q.offset)
			if separate {
				s.StartParagraph(previous)
				separate = false
			}
			previous = s.Text
			found.add(s, parts)
			return emit(s)
		})
		if err != nil {
			return End{}, err
		}

		given = q.consumed(given)
		q.offset += given
		q.Passages = q.Passages[given:]
		q.Required -= given
		all = End{
			Refused:   all.Refused && end.Refused,
			Partial:   all.Partial && (end.Partial || end.Refused),
			Cited:     all.Cited + end.Cited,
			Uncited:   all.Uncited + end.Uncited,
			Truncated: all.Truncated || end.Truncated,
			Unread:    max(q.Required, 0),
			Model:     end.Model,
			Fallback:  cmp.Or(end.Fallback, all.Fallback),
		}
		q.MaxTokens = limit - int(q.Usage.Output-before)
		isSpent := limit > 0 && q.MaxTokens <= 0 || !q.Usage.Allows(1)
		if all.Unread > 0 && parts < q.maxCalls() && !isSpent {
			continue
		}

		all.Images = images.sent
		all.ImageFallback = w.reportImages(ctx, images)
		switch {
		case parts == 1 || len(q.PartEnds) == 0 || len(found) == 0:
		case isSpent || all.Unread > 0: // a verdict on some of the parts would pass for one on all
			all.ConclusionFallback = Fallback{Message: noConclusion + ", because a limit was reached.", Partial: true}
		default:
			all.ConclusionFallback, err = w.conclude(ctx, q, found, func(s answercheck.Statement) error {
				s.Unsupported = checker.Unsupported(s, 0)
				if previous != "" {
					s.StartParagraph(previous)
					previous = ""
				}
				return emit(s)
			})
		}
		return all, err
	}
}

// builtPrompt is the prompt of one call.
type builtPrompt struct {
	mark     string
	maxBytes int
	messages []llm.Message
	given    int // how many of the first passages it holds
}

// writePart answers from the first passages, and returns their number. If the prompt exceeds the model's
// context window, it tries again without the optional passages, and then with half the prompt.
func (w *Writer) writePart(
	ctx context.Context,
	q Question,
	images *imagePicker,
	emit func(answercheck.Statement) error,
) (End, int, error) {
	var overflow error
	var intended int // essential passages of the first prompt
	essential := len(q.Passages) - q.Optional

	for maxPrompt := w.maxPrompt(q); ; {
		mark := llm.NewMark()
		messages, given := prompt(q, mark, maxPrompt)
		intended = max(intended, min(given, essential))
		hasOptional := given > essential

		call := builtPrompt{mark: mark, maxBytes: maxPrompt, messages: messages, given: given}
		end, given, err := w.writeWithImages(ctx, q, call, images, emit)
		if err == nil && overflow != nil {
			end.Fallback = w.reportFallback(ctx, shorterPrompt, overflow)
			// The next part has the required passages that did not fit, but not the others.
			end.Fallback.Partial = (q.Required <= given || len(q.PartEnds) > 0) && given < intended
		}

		if llm.ExceedsContext(err) && hasOptional {
			q.Passages, overflow = q.Passages[:essential], err
			continue
		}

		maxPrompt = min(maxPrompt, len(messages[len(messages)-1].Content))
		if !llm.ExceedsContext(err) || maxPrompt <= llm.MinPromptBytes {
			return end, given, err
		}
		maxPrompt = max(maxPrompt/2, llm.MinPromptBytes)
		if len(q.PartEnds) > 0 && q.offset == 0 {
			return End{}, 0, &OverflowError{MaxPrompt: maxPrompt, Fallback: w.reportFallback(ctx, shorterPrompt, err)}
		}
		overflow = err
	}
}

// write answers from a prompt.
func (w *Writer) write(
	ctx context.Context,
	q Question,
	built builtPrompt,
	emit func(answercheck.Statement) error,
) (End, error) {
	r := &answercheck.Reader{}
	newOutput := func() llm.Output {
		r = answercheck.NewReader(q.Passages[:built.given], built.mark, answercheck.Style(w.style.Load()), emit)
		r.Continue(q.Begun)
		return r.Add
	}

	// A failure that images may cause is no outage, and the retry is the call without them.
	blamesImages := func(err error) bool { return q.hasImages && mayAnswerWithoutImages(err) }
	reply, err := w.model.Stream(ctx, llm.Request{
		Messages:   built.messages,
		MaxTokens:  q.MaxTokens,
		Usage:      q.Usage,
		IsOwnFault: func(err error) bool { return r.Refused || blamesImages(err) },
		CanRepeat:  func(err error) bool { return !blamesImages(err) },
	}, newOutput)
	if err == nil || r.Refused { // a refusal is the whole answer, however the stream has ended
		err = r.End(reply)
	}

	isTruncated := reply.Truncated && !r.Echoed // with an echo, the answer had ended before the limit
	w.learnStyle(r, err == nil && !isTruncated)

	switch {
	case errors.Is(err, answercheck.ErrLateTag):
		return End{}, w.model.LateReasoningError(err)
	case err != nil:
		return End{}, err
	case isTruncated && r.Emitted == 0 && !r.Refused:
		return End{}, w.model.OutOfTokensError(reply.MaxTokens)
	}
	return End{
		Refused:   r.Refused || r.Partial && r.Cited == 0 || reply.Refused && r.Emitted == 0,
		Partial:   r.Partial,
		Cited:     r.Cited,
		Uncited:   r.Emitted - r.Cited,
		Truncated: isTruncated,
		Model:     reply.Model,
	}, nil
}

// learnStyle notes how the model has marked its reasoning. A model that has left out the opening tag counts as plain
// only after two whole answers without that.
func (w *Writer) learnStyle(r *answercheck.Reader, isWhole bool) {
	switch {
	case r.Untagged:
		w.style.Store(int32(answercheck.StyleUntagged))
	case !isWhole || r.Refused:
	case !w.style.CompareAndSwap(int32(answercheck.StyleUntagged), int32(answercheck.StyleUnknown)):
		w.style.Store(int32(answercheck.StylePlain))
	}
}

func (q Question) newFigureChecker() *answercheck.FigureChecker {
	asked := []string{q.Text}
	for _, turn := range q.History { // not the earlier answers, whose figures may be wrong
		asked = append(asked, turn.GetQuestion())
	}
	return answercheck.NewFigureChecker(q.Passages, asked, q.Conclusions, q.Today)
}
