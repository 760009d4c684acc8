package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/dev/internal/catalogs"
	binaries "granary.dev/granary/cmd/dev/internal/compare"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// compareBinaries is make compare. It uses the sets and catalogs of the suite, and all other files in their folder.
func compareBinaries(ctx context.Context, o options) error {
	if o.maxFiles < 1 {
		return fmt.Errorf("-files must be at least 1, not %d", o.maxFiles)
	}

	scratch, err := os.MkdirTemp("", "granary-catalogs-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()

	in, err := readInputs(o, scratch)
	if err != nil {
		return err
	}
	if len(in.Collections)+len(in.Imports) == 0 {
		return fmt.Errorf("%s holds no files that the flags select", o.folder)
	}

	report, err := binaries.Run(
		ctx,
		binaries.Options{Old: o.old, New: o.granary, Config: o.config, Progress: os.Stderr},
		in,
	)
	if err != nil {
		return err
	}

	if _, err := io.WriteString(os.Stdout, report.String()); err != nil {
		return err
	}
	if losses := report.Losses(); losses > 0 {
		return fmt.Errorf("%s lacks results of %s; losses in the report: %d", o.granary, o.old, losses)
	}
	return nil
}

func readInputs(o options, scratch string) (in binaries.Inputs, err error) {
	o.selection.otherJSON = true
	sets, err := readSets(o.folder, o.selection, io.Discard)
	if err != nil && !errors.Is(err, errNoSets) {
		return in, err
	}
	for _, s := range sets {
		in.Collections = append(in.Collections, s.collection())
	}

	typed, err := readCatalogs(o.folder, o.selection, io.Discard)
	if err != nil {
		return in, err
	}
	for _, c := range typed {
		path := filepath.Join(scratch, c.name+".json")
		data, err := json.Marshal(c.items)
		if err := errors.Join(err, os.WriteFile(path, data, 0o600)); err != nil {
			return in, err
		}
		in.Imports = append(in.Imports, binaries.Import{Name: c.name, Path: path})
	}

	err = in.AddFiles(o.folder, o.maxFiles, func(path string) bool {
		folder, _, _ := strings.Cut(path, "/")
		isCatalog := slices.ContainsFunc(catalogs.Sources(), func(s catalogs.Source) bool { return s.Folder == folder })
		isSet := isSuiteFolder(folder) || exists(filepath.Join(o.folder, path, "corpus.jsonl"))
		return isCatalog || isSet || !o.selection.includes(folder, "")
	})
	return in, err
}

func (s *set) collection() binaries.Collection {
	c := binaries.Collection{Name: s.name, Documents: s.files()}
	for _, q := range s.questions {
		isAnswered := func(hits []*granaryv1.Hit) bool { return s.judge(q, hits).found > 0 }
		c.Questions = append(c.Questions, binaries.Question{Text: q.text, IsAnswered: isAnswered})
	}
	return c
}
