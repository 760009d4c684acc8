package node_test

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/spf13/pflag"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/gateway/auth"
)

const configurationPage = "../../../docs/reference/configuration.md"

// setting is a row of the configuration reference.
type setting struct{ kind, value, flag, meaning string }

func TestConfigReferenceHasEverySetting(t *testing.T) {
	text := readPage(t)
	told := documentedSettings(t, text)
	known := map[string]reflect.Value{}
	// Complete fills in the defaults even if validation fails.
	alone, _ := node.Config{}.Complete()
	shared, _ := node.Config{Store: "postgres://db/granary"}.Complete()
	collect(known, "", reflect.ValueOf(alone.Config), reflect.ValueOf(shared.Config))
	for _, name := range slices.Sorted(maps.Keys(known)) {
		row, ok := told[name]
		if !ok {
			t.Errorf("%s: there is no row for %s", configurationPage, name)
			continue
		}
		delete(told, name)
		if want := kindOf(known[name].Type()); row.kind != want {
			t.Errorf("%s: the type of %s is %q, not %q", configurationPage, name, want, row.kind)
		}
		if row.meaning == "" {
			t.Errorf("%s: nothing is said of %s", configurationPage, name)
		}
		checkDefault(t, name, row.value, known[name])
	}
	for name := range told {
		t.Errorf("%s: there is no setting %s", configurationPage, name)
	}
}

func TestConfigReferenceHasEveryFlag(t *testing.T) {
	told := map[string]bool{}
	for name, row := range documentedSettings(t, readPage(t)) {
		if row.flag == "" {
			continue
		}
		flag := strings.Trim(row.flag, "`-")
		if told[flag] {
			t.Errorf("%s: --%s sets %s and another one", configurationPage, flag, name)
		}
		told[flag] = true
	}
	node.ServeCommand().Flags().VisitAll(func(f *pflag.Flag) {
		if !told[f.Name] && f.Name != "config" && f.Name != "help" {
			t.Errorf("%s: --%s is in no row", configurationPage, f.Name)
		}
		delete(told, f.Name)
	})
	for flag := range told {
		t.Errorf("%s: granary serve has no flag --%s", configurationPage, flag)
	}
}

func TestSSOGuideHasEveryIssuerSetting(t *testing.T) {
	const page = "../../../docs/concepts/sso.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Issuers\n")
	section, _, _ = strings.Cut(section, "\n## ")
	told := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| (`[a-z_`, ]+`) \\|").FindAllStringSubmatch(section, -1) {
		for name := range strings.SplitSeq(row[1], ", ") {
			told[strings.Trim(name, "`")] = true
		}
	}
	issuer := reflect.TypeFor[auth.IssuerConfig]()
	for i := range issuer.NumField() {
		name := issuer.Field(i).Tag.Get("yaml")
		if !told[name] {
			t.Errorf("%s: there is no row for %s of an issuer", page, name)
		}
		delete(told, name)
	}
	for name := range told {
		t.Errorf("%s: an issuer has no setting %s", page, name)
	}
}

func TestConfigExamplesParse(t *testing.T) {
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(readPage(t), -1)
	if len(blocks) == 0 {
		t.Errorf("%s has no examples", configurationPage)
	}
	for _, block := range blocks {
		path := filepath.Join(t.TempDir(), "granary.yaml")
		if err := os.WriteFile(path, []byte(block[1]), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := node.ReadFile(path); err != nil {
			t.Errorf("%s: %v in:\n%s", configurationPage, err, block[1])
		}
	}
}

func readPage(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(configurationPage)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// documentedSettings reads the tables of settings: name, type, default, flag, meaning.
func documentedSettings(t *testing.T, page string) map[string]setting {
	t.Helper()
	told := map[string]setting{}
	inTable := false
	for line := range strings.Lines(page) {
		line = strings.TrimSpace(line)
		inTable = strings.HasPrefix(line, "| Setting ") || inTable && strings.HasPrefix(line, "|")
		if !inTable || !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "|"), "|")
		if len(cells) != 5 {
			t.Fatalf("%s: not name, type, default, flag and meaning: %s", configurationPage, line)
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		name := strings.Trim(cells[0], "`")
		if _, twice := told[name]; twice {
			t.Errorf("%s: %s is there twice", configurationPage, name)
		}
		told[name] = setting{cells[1], cells[2], cells[3], cells[4]}
	}
	return told
}

// collect lists the settings by their YAML names, with their single-node defaults. Cluster-only settings
// get the defaults of a node with a shared database.
func collect(into map[string]reflect.Value, prefix string, alone, shared reflect.Value) {
	for i := range alone.NumField() {
		name := prefix + alone.Type().Field(i).Tag.Get("yaml")
		a, s := alone.Field(i), shared.Field(i)
		switch {
		case a.Kind() == reflect.Struct:
			collect(into, name+".", a, s)
		case strings.HasPrefix(name, "cluster."):
			into[name] = s
		default:
			into[name] = a
		}
	}
}

// kindOf returns a type's name in the reference.
func kindOf(t reflect.Type) string {
	if t.Kind() == reflect.Pointer { // an optional setting
		t = t.Elem()
	}
	switch {
	case t == reflect.TypeFor[time.Duration]():
		return "duration"
	case t.Kind() == reflect.String:
		return "string"
	case t.Kind() == reflect.Bool:
		return "boolean"
	case t.Kind() == reflect.Slice:
		return "list"
	case t.Kind() == reflect.Map:
		return "map"
	}
	return "number"
}

// checkDefault compares a documented default with the real one. It is documented as code, or as a sentence
// if it depends on other settings.
func checkDefault(t *testing.T, name, told string, want reflect.Value) {
	t.Helper()
	if want.Kind() == reflect.Pointer && !want.IsNil() {
		want = want.Elem()
	}

	code := regexp.MustCompile("^`([^`]*)`").FindStringSubmatch(told)
	got := reflect.New(want.Type())
	if code != nil {
		if err := yaml.Unmarshal([]byte(code[1]), got.Interface()); err != nil {
			t.Errorf("%s: the default of %s cannot be read: %v", configurationPage, name, err)
			return
		}
	}
	if same := reflect.DeepEqual(got.Elem().Interface(), want.Interface()); !same && (code != nil || !want.IsZero()) {
		t.Errorf("%s: the default of %s is %v, not %s", configurationPage, name, want, told)
	}
}
