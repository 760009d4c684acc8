package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
)

// The shape of a corpus.
const (
	corpusFields  = 64
	fieldTopics   = 32
	topicWords    = 64
	syllable      = 3 // letters
	topicEnding   = "ing"
	sentenceWords = 14
	topicRun      = 5 // number of consecutive passages with the same topic
)

// corpus generates any number of passages that look like English to an index. Four words in five follow Zipf's
// law over a vocabulary of about 100,000, whose most frequent words are real. The fifth belongs to a topic, and
// its first two syllables encode the field and the topic. It is safe for concurrent use.
type corpus struct {
	general   []string // the vocabulary, by frequency rank
	real      int      // number of real words at its start
	syllables []string
	realOnly  bool // no made-up words, which a real model would split into several tokens each
	perDoc    int  // passages per document
	sentences int  // sentences per passage; up to 8 fit one chunk with the default settings
}

func newCorpus(perDoc, sentences int, realOnly bool) *corpus {
	c := &corpus{general: strings.Fields(words), perDoc: perDoc, sentences: sentences, realOnly: realOnly}
	c.real = len(c.general)
	for _, w := range c.general {
		if len(w) >= syllable && !slices.Contains(c.syllables, w[:syllable]) {
			c.syllables = append(c.syllables, w[:syllable])
		}
	}
	var made []string
	for _, a := range c.syllables {
		for _, b := range c.syllables {
			made = append(made, a+b, a+b+"ted", a+b+"er", a+b+"nds")
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(made), func(i, j int) { made[i], made[j] = made[j], made[i] })
	c.general = append(c.general, made...)
	return c
}

// zipf draws a rank below n, with a probability that is about inversely proportional to the rank.
func zipf(r *rand.Rand, n int) int {
	return min(n, int(math.Exp(r.Float64()*math.Log(float64(n+1))))) - 1
}

func (c *corpus) topicOf(passage int) int {
	return rand.New(rand.NewPCG(uint64(passage/topicRun), 2)).IntN(corpusFields * fieldTopics)
}

func (c *corpus) topicWord(r *rand.Rand, topic int) string {
	return c.syllables[topic/fieldTopics] + c.syllables[topic%fieldTopics] + c.syllables[zipf(r, topicWords)] + topicEnding
}

// passage returns passage n, which is mostly about the topic of its neighbours and partly about another.
func (c *corpus) passage(n int) string {
	r := rand.New(rand.NewPCG(uint64(n), 3))
	own := c.topicOf(n)
	topics := [...]int{own, own, r.IntN(corpusFields * fieldTopics)}
	b := make([]byte, 0, 1024)
	for i := range c.sentences * sentenceWords {
		start := len(b)
		switch {
		case c.realOnly:
			b = append(b, c.general[zipf(r, c.real)]...)
		case r.IntN(5) == 0:
			b = append(b, c.topicWord(r, topics[r.IntN(len(topics))])...)
		default:
			b = append(b, c.general[zipf(r, len(c.general))]...)
		}
		switch i % sentenceWords {
		case 0:
			b[start] -= 'a' - 'A'
		case sentenceWords - 1:
			b = append(b, '.')
		}
		b = append(b, ' ')
	}
	return string(b[:len(b)-1])
}

func (c *corpus) documents(chunks int) int { return (chunks + c.perDoc - 1) / c.perDoc }

// document returns Markdown with one section per passage. chunks is the size of the whole corpus.
func (c *corpus) document(doc, chunks int) string {
	var b strings.Builder
	for n := doc * c.perDoc; n < min(chunks, (doc+1)*c.perDoc); n++ {
		fmt.Fprintf(&b, "## Part %d\n\n%s\n\n", n%c.perDoc+1, c.passage(n))
	}
	return b.String()
}

// question returns query n. After "how does the", it has two words from a passage's topic, one frequent word
// that is not a stop word, and three random words. Different n almost never give the same query.
func (c *corpus) question(n, chunks int) string { return c.questionIn(n, 0, chunks) }

// questionIn returns a query about one of the passages first to first+chunks-1.
func (c *corpus) questionIn(n, first, chunks int) string {
	if c.realOnly {
		return c.realQuestion(n)
	}
	const firstFrequent, frequent = 65, 30 // ranks
	r := rand.New(rand.NewPCG(uint64(n), 4))
	topic := c.topicOf(first + r.IntN(chunks))
	out := []string{
		"how does the",
		c.topicWord(r, topic),
		c.general[firstFrequent+r.IntN(frequent)],
		c.topicWord(r, topic),
	}
	for range 3 {
		out = append(out, c.general[zipf(r, len(c.general))])
	}
	return strings.Join(out, " ")
}

// realQuestion returns a query of nine real words.
func (c *corpus) realQuestion(n int) string {
	r := rand.New(rand.NewPCG(uint64(n), 5))
	out := []string{"how does the"}
	for range 6 {
		out = append(out, c.general[r.IntN(c.real)])
	}
	return strings.Join(out, " ")
}
