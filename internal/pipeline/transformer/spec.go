package transformer

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/transformer/encoder"
)

// The files of Sentence Transformers.
const (
	modulesFile  = "modules.json"
	poolingFile  = "1_Pooling/config.json"
	sentenceFile = "sentence_bert_config.json"
	promptsFile  = "config_sentence_transformers.json"
)

// The values of model_type.
const (
	bert       = "bert"
	xlmRoberta = "xlm-roberta"
	modernBERT = "modernbert"
)

// spec is everything about a model but its weights and its tokenizer.
type spec struct {
	Info
	Config      config
	MeanPooling bool
}

// config is config.json.
type config struct {
	ModelType     string            `json:"model_type"`
	Architectures []string          `json:"architectures"`
	Labels        map[string]string `json:"id2label"`
	Width         int               `json:"hidden_size"`
	Inner         int               `json:"intermediate_size"`
	Layers        int               `json:"num_hidden_layers"`
	Heads         int               `json:"num_attention_heads"`
	Vocabulary    int               `json:"vocab_size"`
	Positions     int               `json:"max_position_embeddings"`

	// BERT and XLM-RoBERTa.
	Activation   string  `json:"hidden_act"`
	Epsilon      float64 `json:"layer_norm_eps"`
	PositionType string  `json:"position_embedding_type"`
	Types        int     `json:"type_vocab_size"`
	PadToken     int     `json:"pad_token_id"`

	// ModernBERT. Transformers 5 writes LayerTypes and Rope, earlier versions the fields after them.
	ModernActivation string          `json:"hidden_activation"`
	ModernEpsilon    float64         `json:"norm_eps"`
	HeadActivation   string          `json:"classifier_activation"`
	HeadPooling      string          `json:"classifier_pooling"`
	Window           int             `json:"local_attention"`
	LayerTypes       []string        `json:"layer_types"`
	Rope             map[string]rope `json:"rope_parameters"`
	GlobalEvery      int             `json:"global_attn_every_n_layers"`
	GlobalTheta      float64         `json:"global_rope_theta"`
	LocalTheta       *float64        `json:"local_rope_theta"` // null for GlobalTheta
	RopeScaling      map[string]any  `json:"rope_scaling"`
}

type rope struct {
	Type  string  `json:"rope_type"`
	Theta float64 `json:"rope_theta"`
}

// defaultConfig has the values that Transformers assumes for missing fields.
func defaultConfig() config {
	return config{
		Activation:       "gelu",
		Epsilon:          1e-12,
		PositionType:     "absolute",
		Types:            2,
		PadToken:         1,
		ModernActivation: "gelu",
		ModernEpsilon:    1e-5,
		HeadActivation:   "gelu",
		HeadPooling:      "cls",
		Window:           128,
		GlobalEvery:      3,
		GlobalTheta:      160_000,
		LocalTheta:       new(10_000.0),
	}
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnsupported, fmt.Sprintf(format, args...))
}

func damaged(file string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrDamaged, file)
	}
	if errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w: %s: %w", ErrDamaged, file, err)
}

// readJSON decodes a file of the model. A missing file is an error only if it is required.
func readJSON(dir, name string, required bool, into any) error {
	data, err := os.ReadFile(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) && !required {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(data, into)
	}
	if err != nil {
		return damaged(name, err)
	}
	return nil
}

func readSpec(dir string) (spec, error) {
	if _, err := os.Stat(dir); err != nil {
		return spec{}, err
	}
	c := defaultConfig()
	err := readJSON(dir, ConfigFile, true, &c)
	// The fields of other architectures may have other types.
	if (err == nil || c.ModelType != "") && !slices.Contains([]string{bert, xlmRoberta, modernBERT}, c.ModelType) {
		return spec{}, unsupported("its architecture is %q; Granary runs %s, %s and %s",
			c.ModelType, bert, xlmRoberta, modernBERT)
	}
	if err := cmp.Or(err, c.checkSizes(), c.checkFeatures()); err != nil {
		return spec{}, err
	}
	s := spec{
		Config: c,
		Info: Info{
			Kind:         Embedder,
			Architecture: c.ModelType,
			Dims:         c.Width,
			MaxTokens:    min(MaxTokens, c.Positions-c.firstPosition()),
		},
	}
	if !slices.ContainsFunc(c.Architectures, func(a string) bool {
		return strings.HasSuffix(a, "ForSequenceClassification")
	}) {
		err := cmp.Or(s.readPooling(dir), s.readPrompts(dir))
		return s, err
	}
	if len(c.Labels) != 1 {
		return spec{}, unsupported("it is a classifier with %d labels; a cross-encoder has one",
			cmp.Or(len(c.Labels), 2))
	}
	s.Kind, s.Dims, s.MeanPooling = CrossEncoder, 0, c.ModelType == modernBERT && c.HeadPooling == "mean"
	return s, nil
}

// minTokens is the smallest token limit that leaves room for text between the special tokens.
const minTokens = 16

func (c *config) checkSizes() error {
	const maxSize, maxLayers, maxRows = 1 << 14, 128, 1 << 22
	switch {
	case min(c.Width, c.Inner, c.Layers, c.Heads, c.Vocabulary, c.Types, c.GlobalEvery, c.Window/2) < 1,
		c.firstPosition() < 0, c.Positions-c.firstPosition() < minTokens, c.LayerTypes != nil && len(c.LayerTypes) != c.Layers:
		return damaged(ConfigFile, errors.New("a size is missing or invalid"))
	case max(c.Width, c.Inner, c.Heads, c.Types) > maxSize,
		c.Layers > maxLayers,
		max(c.Vocabulary, c.Positions) > maxRows:
		return unsupported("it is too large")
	case c.Width%32 != 0, c.Inner%32 != 0, c.Width%(16*c.Heads) != 0:
		return unsupported(
			"hidden_size and intermediate_size must be multiples of 32, and the size of an attention head a multiple of 16",
		)
	}
	return nil
}

func (c *config) checkFeatures() error {
	for _, name := range []string{c.Activation, c.ModernActivation, c.HeadActivation} {
		if _, ok := activationOf(name); !ok {
			return unsupported("its activation function is %q; Granary runs GELU and SiLU", name)
		}
	}
	if c.ModelType != modernBERT && c.PositionType != "absolute" {
		return unsupported("its position_embedding_type is %q, not absolute", c.PositionType)
	}
	scaled := len(c.RopeScaling) > 0
	for _, r := range c.Rope {
		scaled = scaled || cmp.Or(r.Type, "default") != "default"
	}
	if scaled {
		return unsupported("it scales its rotary position embeddings")
	}
	return nil
}

// activationOf treats the tanh approximations of GELU as GELU: they differ by less than int8 resolves.
func activationOf(name string) (encoder.Activation, bool) {
	if name == "silu" || name == "swish" {
		return encoder.SiLU, true
	}
	return encoder.GELU, name == "gelu" || name == "gelu_new" || name == "gelu_pytorch_tanh"
}

// firstPosition returns the row of the position embeddings that belongs to the first token.
func (c *config) firstPosition() int {
	if c.ModelType == xlmRoberta {
		return c.PadToken + 1
	}
	return 0
}

// attentionOf returns how far a ModernBERT layer attends, 0 for no limit, and its rotary base.
func (c *config) attentionOf(layer int) (window int, theta float64) {
	if c.LayerTypes == nil && layer%c.GlobalEvery == 0 ||
		c.LayerTypes != nil && c.LayerTypes[layer] == "full_attention" {
		return 0, cmp.Or(c.Rope["full_attention"].Theta, c.GlobalTheta)
	}
	return c.Window / 2, cmp.Or(c.Rope["sliding_attention"].Theta, *cmp.Or(c.LocalTheta, &c.GlobalTheta))
}

// readPooling reads the modules after the transformer. A model that declares none uses mean
// pooling, as in Sentence Transformers.
func (s *spec) readPooling(dir string) error {
	var modules []struct{ Type, Path string }
	if err := readJSON(dir, modulesFile, false, &modules); err != nil {
		return err
	}
	declared := false
	for _, m := range modules {
		switch kind := path.Ext(m.Type); {
		case kind == ".Pooling" && m.Path == path.Dir(poolingFile):
			declared = true
		case kind != ".Normalize" && (kind != ".Transformer" || m.Path != ""):
			return unsupported("it has the module %s in the folder %q; Granary runs Transformer, Pooling and Normalize",
				m.Type, m.Path)
		}
	}
	var pooling map[string]any
	if err := readJSON(dir, poolingFile, declared, &pooling); err != nil {
		return err
	}
	var modes []string
	for key, value := range pooling {
		if mode, ok := strings.CutPrefix(key, "pooling_mode_"); ok && value == true {
			modes = append(modes, mode)
		}
	}
	slices.Sort(modes)
	mode := strings.Join(modes, ", ")
	if named := pooling["pooling_mode"]; named != nil {
		mode = strings.Trim(fmt.Sprint(named), "[]")
	}
	s.MeanPooling = mode == "" || mode == "mean" || mode == "mean_tokens"
	s.SkipPrefix = s.MeanPooling && pooling["include_prompt"] == false
	if !s.MeanPooling && mode != "cls" && mode != "cls_token" {
		return unsupported("its pooling is %s; Granary runs CLS and mean pooling", mode)
	}
	return nil
}

func (s *spec) readPrompts(dir string) error {
	var settings struct {
		MaxTokens int               `json:"max_seq_length"`
		Lowercase bool              `json:"do_lower_case"`
		Prompts   map[string]string `json:"prompts"`
		Default   string            `json:"default_prompt_name"`
	}
	err := cmp.Or(readJSON(dir, sentenceFile, false, &settings), readJSON(dir, promptsFile, false, &settings))
	if settings.MaxTokens >= minTokens {
		s.MaxTokens = min(s.MaxTokens, settings.MaxTokens)
	}
	prompts := settings.Prompts
	s.Lowercase = settings.Lowercase
	s.QueryPrefix = cmp.Or(prompts["query"], prompts[settings.Default])
	s.PassagePrefix = cmp.Or(prompts["document"], prompts["passage"], prompts["corpus"])
	if s.PassagePrefix == "" && settings.Default != "query" {
		s.PassagePrefix = prompts[settings.Default]
	}
	return err
}
