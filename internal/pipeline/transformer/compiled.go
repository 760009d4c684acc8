package transformer

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/pipeline/embed/gemm"
	"granary.dev/granary/internal/pipeline/transformer/encoder"
	"granary.dev/granary/internal/pipeline/transformer/section"
	"granary.dev/granary/internal/pipeline/transformer/tokenizer"
)

// formatVersion is part of a compiled file's name. It changes with anything that compile writes:
// the spec, the tokenizer's tables, the weights in the order of [spec.network], and a CRC-32.
const formatVersion = "v1"

func compile(dir string, s spec, to io.Writer) error {
	f, err := os.Open(filepath.Join(dir, WeightsFile))
	if err != nil {
		return damaged(WeightsFile, err)
	}
	defer func() { _ = f.Close() }()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return damaged(WeightsFile, err)
	}
	source, err := openSafetensors(f, size)
	if err != nil {
		return err
	}
	header, err := json.Marshal(s)
	if err != nil {
		return err
	}
	sum := crc32.NewIEEE()
	c := &compiler{source: source, out: &section.Writer{To: io.MultiWriter(to, sum)}}
	section.Write(c.out, header)
	if err := compileTokenizer(dir, c.out); err != nil {
		return err
	}
	s.network(c, gemm.Generic())
	return cmp.Or(c.err, c.out.Err, binary.Write(to, binary.LittleEndian, sum.Sum32()))
}

func compileTokenizer(dir string, out *section.Writer) error {
	source, err := os.ReadFile(filepath.Join(dir, TokenizerFile))
	if err == nil {
		err = tokenizer.Compile(source, out)
	}
	if errors.Is(err, tokenizer.ErrUnsupported) {
		return unsupported("%s: %v", TokenizerFile, err)
	}
	if err != nil {
		return damaged(TokenizerFile, err)
	}
	return nil
}

// verifyChecksum checks a compiled file and returns its size. It reads the file instead of mapping
// it, so that the embeddings of unused tokens do not become resident.
func verifyChecksum(f io.Reader) (int, error) {
	// The CRC-32 of any data followed by its own CRC-32.
	const residue = 0x2144DF1C
	sum := crc32.NewIEEE()
	size, err := io.Copy(sum, f)
	if err == nil && (size <= crc32.Size || sum.Sum32() != residue) {
		err = fmt.Errorf("%w: its compiled form has a wrong checksum", ErrDamaged)
	}
	return int(size), err
}

// load returns the model in a compiled file. The model shares memory with data.
func load(data []byte, o Options) (*Model, error) {
	l := loader{in: &section.Reader{Data: data}, kernel: *cmp.Or(o.kernel, new(gemm.Best()))}
	var s spec
	if err := json.Unmarshal(section.Read[byte](l.in, section.AnyLength), &s); err != nil {
		return nil, damaged("its compiled form", err)
	}
	t, err := tokenizer.Load(l.in)
	if err != nil {
		return nil, damaged(TokenizerFile, err)
	}
	if t.Size() > s.Config.Vocabulary {
		return nil, damaged(TokenizerFile, fmt.Errorf("it has %d tokens, but the model has %d",
			t.Size(), s.Config.Vocabulary))
	}
	single := t.Encode("", 0)
	if pair, _ := t.EncodePair("", "", 0); len(single) == 0 || max(len(single), len(pair)) >= minTokens {
		return nil, unsupported("%s adds no special tokens to a text, or too many", TokenizerFile)
	}
	n := s.network(l, l.kernel)
	if l.in.Err != nil {
		return nil, damaged("its compiled form", l.in.Err)
	}
	return New(s.Info, t, n, o.Parallel), nil
}

// compiler implements [weights] by writing each part. It returns nothing but zero values.
type compiler struct {
	source *safetensors
	out    *section.Writer
	err    error
}

func (c *compiler) eachRow(name string, shape []int, do func(row []float32)) {
	if c.err == nil {
		c.err = c.source.eachRow(name, shape, do)
	}
}

func (c *compiler) read(name string, shape ...int) (values []float32) {
	c.eachRow(name, shape, func(row []float32) { values = append(values, row...) })
	return values
}

func (c *compiler) readBias(module string, n int) []float32 {
	if _, ok := c.source.tensors[canonicalName(module+".bias")]; !ok {
		return make([]float32, n)
	}
	return c.read(module+".bias", n)
}

func (c *compiler) floats(name string, shape ...int) []float32 {
	section.Write(c.out, c.read(name, shape...))
	return nil
}

func (c *compiler) bias(module string, n int) []float32 {
	section.Write(c.out, c.readBias(module, n))
	return nil
}

// quantize appends each row of a tensor as int8, and the factor that restores it.
func (c *compiler) quantize(values []byte, scales []float32, name string, rows, cols int) ([]byte, []float32) {
	c.eachRow(name, []int{rows, cols}, func(row []float32) {
		if values == nil { // not earlier: the shape is now known to match the file
			values = make([]byte, 0, rows*cols)
		}
		var top uint32 // the bits of positive numbers are ordered like their values
		for _, v := range row {
			top = max(top, math.Float32bits(v)&^(1<<31))
		}
		scale := max(math.Float32frombits(top)/math.MaxInt8, 1e-30)
		inverse := 1 / float64(scale)
		for _, v := range row {
			values = append(values, byte(int8(math.RoundToEven(float64(v)*inverse))))
		}
		scales = append(scales, scale)
	})
	return values, scales
}

func (c *compiler) words(name string, tokens, width int) ([]byte, []float32) {
	values, scales := c.quantize(nil, nil, name, tokens, width)
	section.Write(c.out, values)
	section.Write(c.out, scales)
	return nil, nil
}

func (c *compiler) dense(shape denseShape, modules ...string) encoder.Dense {
	var values []byte
	var scales, bias []float32
	for _, module := range modules {
		values, scales = c.quantize(values, scales, module+".weight", shape.outputs/len(modules), shape.inputs)
		bias = append(bias, c.readBias(module, shape.outputs/len(modules))...)
	}
	if c.err != nil {
		return encoder.Dense{}
	}
	for i := range shape.queries {
		scales[i] *= shape.queryFactor
		bias[i] *= shape.queryFactor
	}
	packed := gemm.PackColumns(values, shape.inputs, shape.outputs)
	section.Write(c.out, packed.Panels)
	section.Write(c.out, packed.Grains)
	section.Write(c.out, scales)
	section.Write(c.out, bias)
	return encoder.Dense{}
}

// loader implements [weights] by reading what a compiler wrote.
type loader struct {
	in     *section.Reader
	kernel gemm.Kernel
}

func (l loader) floats(_ string, shape ...int) []float32 {
	return section.Read[float32](l.in, elements(shape))
}

func (l loader) bias(_ string, n int) []float32 { return section.Read[float32](l.in, n) }

func (l loader) words(_ string, tokens, width int) ([]byte, []float32) {
	return section.Read[byte](l.in, tokens*width), section.Read[float32](l.in, tokens)
}

func (l loader) dense(shape denseShape, _ ...string) encoder.Dense {
	packed := gemm.Packed{Rows: shape.inputs, Cols: shape.outputs}
	packed.Panels = section.Read[byte](l.in, shape.inputs*shape.outputs)
	packed.Grains = section.Read[float32](l.in, section.AnyLength)
	d := encoder.Dense{
		Scale: section.Read[float32](l.in, shape.outputs),
		Bias:  section.Read[float32](l.in, shape.outputs),
	}
	if l.in.Err == nil {
		d.Matrix = l.kernel.Adopt(packed, shape.stride)
	}
	return d
}
