package cmdutil

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ListFolders returns all folders of a knowledge base.
func (s *Session) ListFolders(ctx context.Context, base string) (*granaryv1.ListFoldersResponse, error) {
	all := &granaryv1.ListFoldersResponse{}
	req := &granaryv1.ListFoldersRequest{KnowledgeBase: resource.KBName(base), Recursive: true, PageSize: PageSize}
	for page, err := range Pages(ctx, s, s.Rules.ListFolders, req) {
		if connect.CodeOf(err) == connect.CodeUnimplemented {
			return nil, &Failure{Message: "the server does not support folders; upgrade it"}
		}
		if err != nil {
			return nil, err
		}
		all.Folder, all.Folders = page.GetFolder(), append(all.Folders, page.GetFolders()...)
	}
	return all, nil
}

// ResolveFolder returns the path of the folder that an argument means. The folder may still be empty.
func (s *Session) ResolveFolder(ctx context.Context, base, arg string) (string, error) {
	if strings.TrimSpace(arg) == "" {
		return "", Usagef("the folder's path is empty; write / for the whole knowledge base")
	}
	if info, err := os.Stat(arg); err == nil && !info.IsDir() && filepath.Ext(arg) != "" {
		return "", Usagef("%s is a file, not a folder", arg)
	}

	// This also fails on a server without folders, which would ignore one in a request.
	all, err := s.ListFolders(ctx, base)
	if err != nil {
		return "", err
	}
	if first, _, _ := strings.Cut(filepath.ToSlash(arg), "/"); first == "." || first == ".." {
		return LocalFolder(arg), nil
	}

	path, err := kb.ParseFolder("folder", arg)
	if err != nil {
		return "", Usagef("%q is not the path of a folder", arg)
	}
	exists := func(path string) bool {
		return slices.ContainsFunc(all.GetFolders(), func(f *granaryv1.Folder) bool { return f.GetPath() == path })
	}
	if path == kb.RootFolder || exists(path) {
		return path, nil
	}

	var matches []string
	for _, f := range all.GetFolders() {
		if strings.HasSuffix(f.GetPath(), "/"+path) && !strings.HasPrefix(path, "/") {
			matches = append(matches, f.GetPath())
		}
	}
	info, err := os.Stat(arg)
	if err == nil && info.IsDir() && (len(matches) == 0 || exists(LocalFolder(arg))) {
		return LocalFolder(arg), nil
	}

	switch len(matches) {
	case 0:
		return path, nil
	case 1:
		return matches[0], nil
	}
	return "", Usagef(
		"several folders end in %q; give the whole path of one: %.1000s",
		path,
		strings.Join(matches, ", "),
	)
}

// LocalFolder returns the folder of the documents that are added from a directory on this machine.
func LocalFolder(dir string) string { return kb.FolderOfOrigin(sources.Origin(RealPath(dir)) + "/") }

// RealPath returns the absolute path of a directory, without symbolic links.
func RealPath(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		return real
	}
	if above, err := filepath.EvalSymlinks(filepath.Dir(dir)); err == nil { // dir may have been deleted
		return filepath.Join(above, filepath.Base(dir))
	}
	return dir
}
