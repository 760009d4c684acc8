package node_test

import (
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
)

func TestWrongSettingsOfOCRAreNamed_K4(t *testing.T) {
	for setting, c := range map[string]node.OCRConfig{
		"ocr.provider":     {Provider: "eyes"},
		"ocr.url":          {Provider: "service"},
		"ocr.languages":    {Languages: []string{"eng+deu"}},
		"ocr.api_key_file": {URL: "https://ocr.example", APIKeyFile: t.TempDir()},
	} {
		if _, err := (node.Config{Dev: true, OCR: c}).Complete(); err == nil ||
			!strings.Contains(err.Error(), setting) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
