package node

import (
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	yamlparser "github.com/goccy/go-yaml/parser"
)

// settingAliases lists the former names of settings, which files may still use.
var settingAliases = []struct{ section, alias, name string }{
	{"answers", "at_once", "concurrency"},
	{"answers", "silence", "idle_timeout"},
	{"breakers", "at_once", "concurrency"},
	{"cluster", "way_back", "rollback_window"},
}

// decodeConfig decodes the first document of a YAML file. Unknown names are errors, and so is a
// setting that appears under both of its names.
func decodeConfig(data []byte, into *Config) error {
	file, err := yamlparser.ParseBytes(data, 0)
	if err != nil {
		return err
	}
	for _, doc := range file.Docs {
		switch doc.Body.(type) {
		case nil, *ast.DirectiveNode, *ast.CommentGroupNode:
			continue
		}
		for _, entry := range ast.Filter(ast.MappingValueType, doc.Body) {
			if key, ok := entry.(*ast.MappingValueNode).Key.(*ast.StringNode); ok {
				key.Value = currentName(entry.GetPath(), key.Value)
			}
		}
		return yaml.NodeToValue(doc.Body, into, yaml.Strict())
	}
	return nil
}

// currentName resolves the alias of the setting at a path such as $.answers.silence.
func currentName(path, name string) string {
	for _, a := range settingAliases {
		if name == a.alias && strings.HasPrefix(path, "$."+a.section+".") {
			return a.name
		}
	}
	return name
}
