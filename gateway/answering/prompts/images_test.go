package prompts

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
)

// testImage returns a PNG, which tests recognize by its width.
func testImage(width int) pipeline.Image {
	return pipeline.Image{Data: llmtest.PNG(width), MediaType: "image/png", Width: width, Height: 64}
}

func widthsOf(q llmtest.Request) (widths []int) {
	for _, i := range q.Images() {
		widths = append(widths, i.Bounds().Dx())
	}
	return widths
}

// figureQuestion has a passage for each width. One of 0 is no figure, and a negative one cannot be rendered.
func figureQuestion(widths ...int) Question {
	q := Question{Text: "How high were the sales?", Usage: &llm.Usage{}}
	for i, width := range widths {
		q.Passages = append(
			q.Passages,
			answercheck.Passage{Text: fmt.Sprint("Sales of shop ", i), IsFigure: width != 0},
		)
		if width != 0 {
			q.Figures.Passages = append(q.Figures.Passages, i)
		}
	}

	q.Figures.Load = func(_ context.Context, i int) (pipeline.Image, error) {
		if widths[i] < 0 {
			return pipeline.Image{}, errors.New("unreadable")
		}
		return testImage(widths[i]), nil
	}
	return q
}

func twoImages(c *llm.Config) { c.MaxImages = 2 }

func TestK8_TheModelGetsTheBestFiguresAsImages(t *testing.T) {
	for name, c := range map[string]struct {
		maxImages, allowance int
		figures, sent, cited []int
		hasFallback          bool
	}{
		"no vision":          {figures: []int{10, 20}},
		"the first two":      {maxImages: 2, figures: []int{0, 10, 20, 30}, sent: []int{10, 20}, cited: []int{2, 3}},
		"equal pictures":     {maxImages: 2, figures: []int{10, 10, 30}, sent: []int{10, 30}, cited: []int{1, 3}},
		"an unreadable one":  {maxImages: 2, figures: []int{-1, 20}, sent: []int{20}, cited: []int{2}, hasFallback: true},
		"at the token limit": {maxImages: 2, allowance: 100, figures: []int{10}, hasFallback: true},
	} {
		s := llmtest.Start(t, "They rose [1].")
		q := figureQuestion(c.figures...)
		q.Usage.Allowance = int64(c.allowance)

		_, end, err := write(t.Context(), writer(t, s, func(config *llm.Config) { config.MaxImages = c.maxImages }), q)
		if err != nil || !slices.Equal(end.Images, c.cited) || (end.ImageFallback.Message != "") != c.hasFallback {
			t.Errorf("%s: %+v, %v", name, end, err)
		}

		request := s.Requests()[0]
		if got := widthsOf(request); !slices.Equal(got, c.sent) {
			t.Errorf("%s: sent %v, want %v", name, got, c.sent)
		}
		for _, n := range c.cited {
			if !strings.Contains(request.Prompt(), fmt.Sprintf(" image of passage %d:", n)) {
				t.Errorf("%s: no label for passage %d", name, n)
			}
		}
		if strings.Contains(request.Messages[0].Content, imageRule) != (c.sent != nil) {
			t.Errorf("%s: the rules do not fit the images: %s", name, request.Messages[0].Content)
		}
	}
}

func TestK8_ImagesTakeNothingFromThePromptsBudgetAndFollowTheirPart(t *testing.T) {
	q := figureQuestion(10, 0, 0, 40)
	for i := range q.Passages {
		q.Passages[i].Text = strings.Repeat("word ", 150)
	}
	q.Required = len(q.Passages)

	s := llmtest.Start(t, "They rose [1].")
	_, end, err := write(
		t.Context(),
		writer(t, s, twoImages, func(c *llm.Config) { c.MaxPrompt = llm.MinPromptBytes }),
		q,
	)
	requests := s.Requests()
	if err != nil || len(requests) != 2 || !slices.Equal(end.Images, []int{1, 4}) {
		t.Fatalf("%d requests, %+v, %v", len(requests), end, err)
	}
	if !slices.Equal(widthsOf(requests[1]), []int{40}) ||
		!strings.Contains(requests[1].Prompt(), "image of passage 2:") {
		t.Errorf("the second part: %s", requests[1].Prompt())
	}
}

func TestK8_AModelThatRejectsImagesStillAnswers(t *testing.T) {
	for _, status := range []int{400, 404, 413, 415, 422, 500} {
		s := llmtest.Start(t, "")
		s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			if q.Images() != nil {
				llmtest.RejectImages(w, status)
				return
			}
			llmtest.Whole(w, "They rose [1].")
		})

		// So many failures would open the circuit breaker.
		w := writer(t, s, twoImages)
		for range 12 {
			text, end, err := write(t.Context(), w, figureQuestion(10))
			isReported := strings.HasPrefix(end.ImageFallback.Message, withoutImages)
			if err != nil || text != "They rose.[1]" || end.Images != nil || !isReported {
				t.Fatalf("status %d: %q, %+v, %v", status, text, end, err)
			}
		}
	}
}

func TestK8_AModelThatStallsOnImagesStillAnswers(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		if q.Images() != nil {
			<-r.Context().Done()
			return
		}
		llmtest.Whole(w, "They rose [1].")
	})
	w := writer(t, s, func(c *llm.Config) {
		twoImages(c)
		c.IdleTimeout = 3 * time.Second // the call without images must fit on a busy machine
	})

	text, end, err := write(t.Context(), w, figureQuestion(2))
	const want = withoutImages + ", because the language model timed out."
	if err != nil || text != "They rose.[1]" || end.Images != nil || end.ImageFallback.Message != want {
		t.Fatalf("%q, %+v, %v", text, end, err)
	}
	if n := len(s.Requests()); n != 2 {
		t.Errorf("%d requests, want one with images and one without", n)
	}
}

func TestK8_UnreportedUsageCountsPixelsAndNotBase64(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "They rose [1].")
		llmtest.Event(w, "[DONE]")
	})

	padded := testImage(3200)
	padded.Data = append(padded.Data, make([]byte, 1<<20)...)
	q := figureQuestion(1)
	q.Figures.Load = func(context.Context, int) (pipeline.Image, error) { return padded, nil }

	_, _, err := write(t.Context(), writer(t, s, twoImages), q)
	text := len(s.Requests()[0].Prompt()) / 4
	if extra := int(q.Usage.Input) - text; err != nil || extra < 200 || extra > 400 {
		t.Errorf("%d tokens beyond the text for 200 patches, %v", extra, err)
	}
}

func TestK8_ADescriptionSupportsNoNumber(t *testing.T) {
	s := llmtest.Start(t, "The 14 shops sold 732 units in 2031 [1].")
	q := Question{Text: "How many?", Passages: []answercheck.Passage{{
		Text: "Sales of 14 shops\n\n" + kb.DescriptionMark + "A bar of 732 units.\n\nThe chart covers 2031.",
	}}}

	var unsupported []string
	_, err := writer(t, s).Write(t.Context(), q, func(s answercheck.Statement) error {
		unsupported = append(unsupported, s.Unsupported...)
		return nil
	})
	if err != nil || len(unsupported) != 1 || !strings.Contains(unsupported[0], "732") {
		t.Errorf("unsupported: %q, %v", unsupported, err)
	}

	prompt := s.Requests()[0].Prompt()
	if !strings.Contains(prompt, kb.DescriptionMark+"A bar") || !strings.Contains(prompt, descriptionNote) {
		t.Errorf("the description is not marked: %s", prompt)
	}
}

func TestK8_ImagesCountAgainstOllamasContextWindow(t *testing.T) {
	const width = 19_200 // 1,200 tokens, like a figure of 1,280 by 960 pixels
	q := figureQuestion(width, width+1, 0, 0, 0, 0, 0, 0, 0)
	for i := range q.Passages {
		q.Passages[i].Text = strings.Repeat("word ", 200)
	}

	s := llmtest.Start(t, "They rose [1].")
	_, end, err := write(t.Context(), writer(t, s, twoImages, func(c *llm.Config) { c.Provider = llm.Ollama }), q)
	if err != nil || !slices.Equal(end.Images, []int{1}) || end.ImageFallback.Message == "" {
		t.Fatalf("%+v, %v", end, err)
	}
	if passages := strings.Count(s.Requests()[0].Prompt(), "word ") / 199; passages < 2 || passages > 3 {
		t.Errorf("%d passages of 1 KB beside the image", passages)
	}
}
