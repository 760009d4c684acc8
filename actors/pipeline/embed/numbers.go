package embed

import (
	"bytes"
	"encoding/json"
	"strconv"
)

// lists are the lists of numbers in a text of JSON. The library goes through each three times, so
// that a question's vector would cost more than the search by it.
type lists [][]float32

// takeLists returns data with a list of one number, its place in taken, for each list of numbers.
// It returns false if one is not plainly that, and leaves to the library whether the rest is JSON.
func takeLists(data []byte) (rest []byte, taken lists, ok bool) {
	from := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			for i++; i < len(data) && data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
		case '[':
			first := bytes.TrimLeft(data[i+1:], jsonSpace)
			if len(first) == 0 || bytes.IndexByte([]byte(`[]{"`), first[0]) >= 0 {
				continue
			}
			inner, _, closed := bytes.Cut(data[i+1:], []byte{']'})
			list, plain := numbersIn(inner)
			if !closed || !plain || len(taken) == mostLists {
				return nil, nil, false
			}
			rest = strconv.AppendInt(append(rest, data[from:i+1]...), int64(len(taken)), 10)
			taken, i = append(taken, list), i+1+len(inner)
			from = i
		}
	}
	return append(rest, data[from:]...), taken, true
}

// mostLists have places that a float32 holds.
const mostLists = 1 << 24

const jsonSpace = " \t\r\n"

// numbersIn reads numbers between commas.
func numbersIn(text []byte) ([]float32, bool) {
	out := make([]float32, 0, min(bytes.Count(text, []byte{','})+1, maxDims))
	for field := range bytes.SplitSeq(text, []byte{','}) {
		if len(field) == 0 || field[0] <= ' ' || field[len(field)-1] <= ' ' {
			field = bytes.Trim(field, jsonSpace)
		}
		x, err := strconv.ParseFloat(string(field), 32)
		// Go also reads NaN, Inf, +1, .5 and 0x1p0, which are no JSON.
		if err != nil || field[0] != '-' && field[0]-'0' > 9 || field[len(field)-1]-'0' > 9 || len(field) > 4 && (field[1]|0x20 == 'x' || field[2]|0x20 == 'x') {
			return nil, false
		}
		out = append(out, float32(x))
	}
	return out, true
}

// readAnswer is json.Unmarshal.
func readAnswer(data []byte) (answer embeddingResponse, err error) {
	rest, taken, ok := takeLists(data)
	if !ok {
		err = json.Unmarshal(data, &answer)
		return answer, err
	}
	if err := json.Unmarshal(rest, &answer); err != nil {
		return answer, err
	}
	for i := range answer.Data {
		taken.putBack(&answer.Data[i].Embedding)
	}
	for i := range answer.Embeddings.Float {
		taken.putBack(&answer.Embeddings.Float[i])
	}
	return answer, nil
}

// putBack replaces what stands for a list by that.
func (l lists) putBack(list *[]float32) {
	if len(*list) == 1 {
		*list = l[int((*list)[0])]
	}
}
