package doc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/cmd/internal/cli/resource"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// findMovedFolder finds the documents of a folder that has none under its current origin, in case it has moved. CI
// runners, for example, check out the same folder at a different path each time. The folder counts as moved if
// more than half of its files match, by content and relative path, documents from a folder that does not exist
// on this machine.
//
// Documents of the previous folder that have no file in this one are kept, because that folder may exist on
// another machine.
func (p *planner) findMovedFolder(ctx context.Context, to sourceRoot) ([]*granaryv1.Document, error) {
	previous, err := p.findPreviousOrigin(ctx, to)
	if err != nil || previous == "" {
		return nil, err
	}

	all, err := cmdutil.ListAll(ctx, p.session, p.session.Docs.ListDocuments,
		&granaryv1.ListDocumentsRequest{Parent: p.kb, PageSize: cmdutil.PageSize, OriginPrefix: previous})
	if err != nil {
		return nil, err
	}

	var here []*granaryv1.Document
	for _, d := range all.GetDocuments() {
		rel, ok := strings.CutPrefix(d.GetOrigin(), previous)
		if !ok || !p.wanted[to.base+rel] {
			continue
		}
		p.oldOrigin[d.GetName()] = d.GetOrigin()
		d.Origin = to.base + rel
		here = append(here, d)
	}

	if left := len(all.GetDocuments()) - len(here); left > 0 {
		p.notes = append(
			p.notes,
			fmt.Sprintf(
				"kept %s from %s, although %s has no matching files; if the folder moved permanently, delete them with: granary sync %s %s --force",
				output.Plural(left, "document"),
				previous,
				to.dir,
				resource.KBID(p.kb),
				shellQuote(localPath(previous)),
			),
		)
	}

	return here, nil
}

// findPreviousOrigin returns the previous origin of a moved folder, or "" if there is none.
func (p *planner) findPreviousOrigin(ctx context.Context, now sourceRoot) (string, error) {
	req := &granaryv1.ListDocumentsRequest{Parent: p.kb, PageSize: cmdutil.PageSize}
	names := map[string][]string{} // relative paths by content hash
	files := 0
	for _, src := range p.set.list {
		rel, ok := strings.CutPrefix(src.from, now.base)
		if !ok || src.file == "" || files == cmdutil.PageSize {
			continue
		}
		sum, err := src.sum()
		if err != nil {
			continue
		}
		files++
		if names[sum] == nil {
			req.Sha256 = append(req.Sha256, sum)
		}
		names[sum] = append(names[sum], rel)
	}

	if files == 0 {
		return "", ctx.Err()
	}

	all, err := cmdutil.ListAll(ctx, p.session, p.session.Docs.ListDocuments, req)
	votes := map[string]int{}
	for _, d := range all.GetDocuments() {
		for _, rel := range names[d.GetSha256()] {
			if root, ok := strings.CutSuffix(d.GetOrigin(), "/"+rel); ok {
				votes[root+"/"]++
			}
		}
	}

	for root, n := range votes {
		if 2*n > files && isMissing(localPath(root)) {
			return root, err
		}
	}

	return "", err
}

// localPath converts a file:// origin to a local path. It returns "" for other origins.
func localPath(origin string) string {
	rest, ok := strings.CutPrefix(origin, "file://")
	path, err := url.PathUnescape(rest)
	if !ok || err != nil {
		return ""
	}
	if runtime.GOOS == "windows" {
		path = strings.TrimPrefix(path, "/") // the slash before the drive letter
	}
	return filepath.Clean(filepath.FromSlash(path))
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return path != "" && errors.Is(err, fs.ErrNotExist)
}

// shellQuote quotes text for a POSIX shell, if necessary.
func shellQuote(text string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("/._-+:@", r)
	}
	if text != "" && strings.IndexFunc(text, func(r rune) bool { return !plain(r) }) < 0 {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
