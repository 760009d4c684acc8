package cmdutil

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/cmd/internal/cli/output"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Setting is a configuration setting that has a flag of its own.
type Setting struct{ Flag, Path, usage string }

// The retrieval settings that searches ignore, so they have no flags for them.
const (
	ResearchSetting      = "retrieval.research"
	ExpandContextSetting = "retrieval.expand_context"
	SecondSearchSetting  = "retrieval.second_search"
)

// SettingFlags lists the settings that have flags. The server validates their ranges.
func SettingFlags() []Setting {
	return []Setting{
		{"target-words", "chunking.target_words", "target chunk size in words"},
		{"max-words", "chunking.max_words", "maximum chunk size in words"},
		{"overlap-sentences", "chunking.overlap_sentences", "number of sentences that consecutive chunks overlap"},
		{
			"model",
			"embedding.model",
			"embedding model, none for keyword search only, or external:NAME/DIMENSIONS for your own vectors",
		},
		{"instructions", "assistant.instructions", "instructions that the LLM gets with every question"},
		{"greeting", "assistant.greeting", "text that an empty chat shows"},
		{"starter-questions", "assistant.starter_questions", "questions that an empty chat offers, one per line"},
		{"refusal", "assistant.refusal", "reply to a question that the documents do not answer"},
		{"searched-fields", "fields.searched", `fields of records to search, with weights, such as "name^3, brand, *"`},
		{"hidden-fields", "fields.hidden", "fields and metadata keys to hide from public keys and scoped tokens"},
		{
			"describe-figures",
			"figures.describe",
			"have the LLM describe figures and picture files, which uses its tokens",
		},
		{
			"max-descriptions",
			"figures.max_descriptions",
			"maximum number of figures that are described in one document",
		},
		{"ocr-figures", "figures.ocr", "read illustrations with OCR; scans are read either way"},
		{
			"vision-pages",
			"vision.pages",
			"pages that the LLM reads, which uses its tokens: none, hard (such as scans) or all",
		},
		{"max-vision-pages", "vision.max_pages", "maximum number of pages that the LLM reads in one document"},
		{"mode", "retrieval.mode", "search mode: hybrid, vector (semantic) or keyword"},
		{"top", "retrieval.top_n", "maximum number of hits"},
		{"keyword-weight", "retrieval.keyword_weight", "weight of the keyword score in hybrid search, 0 to 1"},
		{"fusion", "retrieval.fusion", "fusion method of hybrid search: convex or reciprocal-rank"},
		{"min-score", "retrieval.min_score", "minimum score of a hit, 0 to 1"},
		{"rerank", "retrieval.rerank", "reorder hits with the server's reranker; --rerank=false disables it"},
		{
			"diversity",
			"retrieval.diversity",
			"penalty for passages similar to a better hit from the same document, 0 to 1",
		},
		{
			"typo-tolerance",
			"retrieval.typo_tolerance",
			"correct misspelled query words; --typo-tolerance=false disables it",
		},
		{"synonyms", "retrieval.synonyms", `synonym rules, such as "pto, paid time off; k8s => kubernetes"`},
		{
			"max-per-document",
			"retrieval.max_per_document",
			"maximum number of hits from one document; 0 means no limit",
		},
		{
			"recency",
			"retrieval.recency_weight",
			"recency boost: share of the score that decays with a document's age, 0 to 1",
		},
		{"half-life-days", "retrieval.recency_half_life_days", "age in days at which the recency boost is halved"},
		{"date-key", "retrieval.date_key", "metadata key that holds a document's date"},
		{
			"prefer-latest",
			"retrieval.prefer_latest",
			`rank editions by date if the query asks for the "latest"; --prefer-latest=false disables it`,
		},
		{
			"document-boost",
			"retrieval.document_boost",
			"rank hits higher if the query names their document; --document-boost=false disables it",
		},
		{
			"popularity-field",
			"retrieval.popularity_field",
			`numeric field that raises the rank of similar matches, such as sales or "position asc"`,
		},
		{"popularity-weight", "retrieval.popularity_weight", "share of the score that depends on that field, 0 to 1"},
		{
			"group-by",
			"retrieval.group_by",
			"field whose values get one hit each, such as product_id; answers ignore it",
		},
		{"research", ResearchSetting, "answer in research mode: the LLM searches and reads in several steps"},
		{
			"expand-context",
			ExpandContextSetting,
			"give the LLM the text around the best hits; --expand-context=false keeps prompts small",
		},
		{
			"second-search",
			SecondSearchSetting,
			"search again in the LLM's words before refusing; --second-search=false disables it",
		},
	}
}

// Settings collects a Config from flags, with the paths of the settings that were passed.
type Settings struct {
	Config *granaryv1.Config
	Paths  []string
}

// AddSettings adds a flag to cmd for each setting whose path starts with prefix. Those that searches ignore need
// an empty prefix, or a place in also.
func AddSettings(cmd *cobra.Command, prefix string, also ...string) *Settings {
	s := &Settings{Config: &granaryv1.Config{}}
	for _, f := range SettingFlags() {
		isForAnswers := slices.Contains([]string{ResearchSetting, ExpandContextSetting, SecondSearchSetting}, f.Path)
		isWanted := !isForAnswers || prefix == "" || slices.Contains(also, f.Path)
		if strings.HasPrefix(f.Path, prefix) && isWanted {
			flag := cmd.Flags().VarPF(&settingValue{to: s, path: f.Path}, f.Flag, "", f.usage)
			if flag.Value.Type() == "bool" {
				flag.NoOptDefVal = "true"
			}
		}
	}
	return s
}

// settingValue implements pflag.Value for one setting.
type settingValue struct {
	to   *Settings
	path string
	text string
}

func (v *settingValue) String() string { return v.text }

func (v *settingValue) Set(text string) error {
	if err := SetPath(v.to.Config, v.path, text); err != nil {
		return err
	}
	v.text = text
	if !slices.Contains(v.to.Paths, v.path) {
		v.to.Paths = append(v.to.Paths, v.path)
	}
	return nil
}

// Type returns the name of the value's type, which the help shows.
func (v *settingValue) Type() string {
	_, field, err := LocateSetting((&granaryv1.Config{}).ProtoReflect(), v.path, false)
	if err != nil {
		return "value"
	}
	switch field.Kind() {
	case protoreflect.Int32Kind:
		return "int"
	case protoreflect.DoubleKind:
		return "float"
	case protoreflect.BoolKind:
		return "bool"
	case protoreflect.EnumKind:
		return "name"
	default:
		return "string"
	}
}

// LocateSetting resolves a path such as retrieval.top_n to a field and the message that contains it. If create
// is set, it creates the intermediate messages. Otherwise the returned message may be empty and read-only.
func LocateSetting(
	m protoreflect.Message,
	path string,
	create bool,
) (protoreflect.Message, protoreflect.FieldDescriptor, error) {
	names := strings.Split(path, ".")
	for i, name := range names {
		field := m.Descriptor().Fields().ByName(protoreflect.Name(name))
		if field == nil {
			return nil, nil, fmt.Errorf("unknown setting %q; valid settings are %s",
				path, strings.Join(SettingPaths(), ", "))
		}
		if i == len(names)-1 {
			return m, field, nil
		}
		if field.Kind() != protoreflect.MessageKind {
			return nil, nil, fmt.Errorf("setting %q has no field %q", path, names[i+1])
		}
		if create {
			m = m.Mutable(field).Message()
		} else {
			m = m.Get(field).Message()
		}
	}

	return nil, nil, fmt.Errorf("the setting name is empty")
}

// SetPath sets the setting at path from its text.
func SetPath(config *granaryv1.Config, path, text string) error {
	if _, field, err := LocateSetting(config.ProtoReflect(), path, false); err != nil {
		return err
	} else if field.Kind() == protoreflect.MessageKind {
		return fmt.Errorf("%q is a group of settings; set one of %s", path, strings.Join(SettingPaths(), ", "))
	}
	holder, field, err := LocateSetting(config.ProtoReflect(), path, true)
	if err != nil {
		return err
	}
	value, err := parseValue(field, text)
	if err != nil {
		return err
	}
	holder.Set(field, value)
	return nil
}

func parseValue(field protoreflect.FieldDescriptor, text string) (protoreflect.Value, error) {
	switch field.Kind() {
	case protoreflect.Int32Kind:
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return protoreflect.Value{}, fmt.Errorf("%q is not an integer", text)
		}
		return protoreflect.ValueOfInt32(int32(n)), nil
	case protoreflect.DoubleKind:
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return protoreflect.Value{}, fmt.Errorf("%q is not a number", text)
		}
		return protoreflect.ValueOfFloat64(f), nil
	case protoreflect.EnumKind:
		n, err := parseEnum(field.Enum(), text)
		return protoreflect.ValueOfEnum(n), err
	case protoreflect.BoolKind:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return protoreflect.Value{}, fmt.Errorf("%q is not true or false", text)
		}
		return protoreflect.ValueOfBool(b), nil
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(text), nil
	default:
		return protoreflect.Value{}, fmt.Errorf("this version of the CLI does not support settings of type %s",
			field.Kind())
	}
}

// ClearPath unsets the setting or group at path.
func ClearPath(config *granaryv1.Config, path string) error {
	holder, field, err := LocateSetting(config.ProtoReflect(), path, false)
	if err != nil {
		return err
	}
	if holder.IsValid() {
		holder.Clear(field)
	}
	return nil
}

// SettingPaths returns the paths of all settings, in the order of the proto fields.
func SettingPaths() []string {
	var paths []string
	WalkSettings((&granaryv1.Config{}).ProtoReflect(), "", func(path string, _ string) { paths = append(paths, path) })
	return paths
}

// WalkSettings calls visit for each setting with its value, "" when unset.
func WalkSettings(m protoreflect.Message, prefix string, visit func(path, value string)) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		path := prefix + string(field.Name())
		if field.Kind() == protoreflect.MessageKind {
			WalkSettings(m.Get(field).Message(), path+".", visit)
			continue
		}
		value := ""
		if m.Has(field) {
			value = valueText(field, m.Get(field))
		}
		visit(path, value)
	}
}

func valueText(field protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if field.Kind() == protoreflect.EnumKind {
		return output.FlagName(output.EnumName(field.Enum(), v.Enum()))
	}
	return strings.ReplaceAll(strings.TrimSpace(v.String()), "\n", "; ") // synonym rules may span lines
}
