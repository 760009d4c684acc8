package usemulti

import (
	"encoding/binary"
	"math"
	"slices"
	"unicode/utf8"
)

// Special tokens: unknown input, and the start and end of a text.
const (
	UnknownToken = 0
	BeginToken   = 1
	EndToken     = 2
)

// Tokenizer splits texts into the pieces of a SentencePiece unigram vocabulary. It
// holds no memory of its own and is safe for concurrent use.
type Tokenizer struct {
	rules  rules
	pieces trie
	scores []byte // float32 each; that of [UnknownToken] is for characters
}

func (t *Tokenizer) score(token int32) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(t.scores[4*token:]))
}

// Encode returns the tokens of text between the two markers.
func (t *Tokenizer) Encode(text string) []int32 {
	normal := t.rules.normalise(text)
	tokens := []int32{EndToken}
	path := t.bestPath(normal)
	for at := len(normal); at > 0; at = int(path[at].from) {
		token := path[at].token
		if token == UnknownToken && tokens[len(tokens)-1] == UnknownToken {
			continue // consecutive unknown tokens collapse
		}
		tokens = append(tokens, token)
	}
	tokens = append(tokens, BeginToken)
	slices.Reverse(tokens)
	return tokens
}

// viterbiNode is the best path to a position in a text: its last piece and total score.
type viterbiNode struct {
	from, token int32 // token −1: not reached yet
	score       float32
}

func (t *Tokenizer) bestPath(text []byte) []viterbiNode {
	path := make([]viterbiNode, len(text)+1)
	for i := range path {
		path[i].token = -1
	}
	unknown, root := t.score(UnknownToken), t.pieces.root()
	for start := 0; start < len(text); {
		_, size := utf8.DecodeRune(text[start:])
		offer := func(end int, token int32, score float32) {
			// On a tie the first path wins, as in the published tokenizer.
			score += path[start].score
			if path[end].token < 0 || score > path[end].score {
				path[end] = viterbiNode{from: int32(start), token: token, score: score}
			}
		}
		spelled := false
		at := root
		for i := start; i < len(text) && text[i] != 0; i++ {
			next, token := t.pieces.step(at, text[i])
			if next == noPosition {
				break
			}
			if at = next; token >= 0 {
				offer(i+1, token, t.score(token))
				spelled = spelled || i+1 == start+size
			}
		}
		if !spelled {
			offer(start+size, UnknownToken, unknown)
		}
		start += size
	}
	return path
}
