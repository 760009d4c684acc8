package node

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"time"

	"granary.dev/granary/internal/pipeline/ocr"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/service"
)

// OCRConfig configures OCR for images and scanned pages.
type OCRConfig struct {
	// Provider: tesseract, service or none. Default auto: the service if there is a URL, else
	// tesseract if it is installed.
	Provider string `yaml:"provider"`
	// Languages as tesseract names them, such as deu. Default: those installed, up to four, else eng.
	Languages []string `yaml:"languages"`
	// URL of the service.
	URL string `yaml:"url"`
	// APIKeyFile holds its key; else the environment variable GRANARY_OCR_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// PageTime and DocumentTime cap the recognition of one page and of all. Defaults 2m and 1h.
	PageTime     time.Duration `yaml:"page_time"`
	DocumentTime time.Duration `yaml:"document_time"`
}

const (
	ocrAuto      = "auto"
	ocrTesseract = "tesseract"
	ocrService   = "service"
	ocrNone      = "none"
)

var ocrLanguage = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_/-]*$`)

func (c *Completed) checkOCR() (err error) {
	o, providers := c.OCR, []string{ocrAuto, ocrTesseract, ocrService, ocrNone}
	switch {
	case !slices.Contains(providers, o.Provider):
		return configErrorf("ocr.provider: %q is not one of %s", o.Provider, joinNames(providers))
	case o.PageTime < 0 || o.DocumentTime < 0:
		return configErrorf("ocr: durations must not be negative")
	case slices.ContainsFunc(o.Languages, func(l string) bool { return !ocrLanguage.MatchString(l) }):
		return configErrorf("ocr.languages: %q must be a list of language codes such as [eng, deu]", o.Languages)
	case o.Provider == ocrTesseract && o.URL != "":
		return configErrorf("ocr.url cannot be set when ocr.provider is tesseract")
	case !o.usesService():
		return nil
	}
	if _, err := service.Address(o.URL); err != nil {
		return configErrorf("ocr.url: %w", err)
	}
	c.ocrKey, err = c.readSecret("ocr.api_key_file", o.APIKeyFile, "GRANARY_OCR_API_KEY")
	return err
}

func (o OCRConfig) usesService() bool {
	return o.Provider == ocrService || o.Provider == ocrAuto && o.URL != ""
}

// openRecognizer returns the OCR engine, or nil if there is none, and a function that closes it.
func (c *Completed) openRecognizer(pool *sandbox.Pool) (parse.Recognizer, func(), error) {
	o := c.OCR
	if o.usesService() {
		s := ocr.NewService(o.URL, c.ocrKey, o.Languages, o.PageTime)
		return s, s.Close, nil
	}
	switch path, err := exec.LookPath("tesseract"); {
	case err == nil && o.Provider != ocrNone:
		return &ocr.Tesseract{
			Runner:    pool,
			Path:      path,
			DataDir:   os.Getenv("TESSDATA_PREFIX"),
			Languages: o.Languages,
			PageTime:  o.PageTime,
		}, func() {}, nil
	case o.Provider == ocrTesseract:
		return nil, nil, configErrorf("ocr.provider is tesseract, which is not installed (Debian: tesseract-ocr): %w",
			err)
	}
	return nil, func() {}, nil
}
