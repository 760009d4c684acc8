// Package git reads the files of one branch or tag over Git's smart HTTP protocol. A file's id is its path,
// its fingerprint is its blob's hash, and the cursor is the commit.
//
// Nothing is written to disk, where it would not be encrypted. If the server supports partial clones, a
// listing downloads only the commit's trees, and fetches download blobs in batches. Otherwise the commit's
// files are held in memory during the run.
package git

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/filemode"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/filepaths"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// Limits of a walk. Trees may refer to the same subtree many times, so a small pack can describe billions of paths.
const (
	maxDepth   = 64
	maxEntries = 2_000_000
)

// Type declares the connector.
func Type() connector.Type {
	return connector.Type{
		Name:        "git",
		Title:       "Git repository",
		Verified:    true,
		New:         open,
		Description: "The files of a branch on GitHub, GitLab, Gitea or any other Git server, over HTTPS.",
		Settings: []connector.Setting{
			{
				Name:     "url",
				Title:    "Repository URL",
				Required: true,
				URL:      true,
				Help:     "The HTTPS clone address, such as https://github.com/acme/handbook.git.",
			},
			{Name: "branch", Title: "Branch or tag", Help: "Default: the repository's default branch."},
			{Name: "folder", Title: "Folder", Help: "Sync only this folder of the repository, such as docs."},
			{
				Name:    "username",
				Title:   "User name",
				Default: "git",
				Help:    "Most servers accept any name with an access token.",
			},
			{
				Name:   "token",
				Title:  "Access token",
				Secret: true,
				Help:   "A token or password that may read the repository. Omit it for a public one.",
			},
			{
				Name:  "link_url",
				Title: "Link prefix",
				Help:  "Where people open the folder's files, such as https://git.example.com/acme/handbook/src/branch/main/docs. Known for GitHub, GitLab, Bitbucket and Codeberg.",
			},
		},
	}
}

type source struct {
	remote               remote
	branch, folder, link string
	willFetch            func(connector.Item) bool
	listed               atomic.Pointer[snapshot]

	recordings []string // see [connector.Config]
}

// snapshot is what a listing has downloaded.
type snapshot struct {
	objects objects
	blobs   *blobLoader // for those that objects lacks
}

func open(cfg connector.Config) (connector.Connector, error) {
	v := cfg.Values
	api, err := httpapi.New(cfg, v["url"])
	if err != nil {
		return nil, err
	}
	if v["link_url"] != "" && !strings.HasPrefix(v["link_url"], "https://") &&
		!strings.HasPrefix(v["link_url"], "http://") {
		return nil, connector.SettingErrorf(connector.InvalidSetting, "link_url",
			"link_url must start with https:// or http://")
	}
	if v["token"] != "" {
		api.Authorize = httpapi.Basic(v["username"], v["token"])
	}
	api.Classify = func(e *connector.Error, resp *http.Response, _ []byte) { classify(e, resp, api.Base) }
	return &source{
		remote:     remote{api},
		willFetch:  cfg.WillFetch,
		branch:     v["branch"],
		folder:     strings.Trim(path.Clean("/"+v["folder"]), "/"),
		link:       strings.TrimRight(v["link_url"], "/"),
		recordings: cfg.Recordings,
	}, nil
}

func classify(e *connector.Error, resp *http.Response, base *url.URL) {
	if at := resp.Request.URL; !httpapi.SameOrigin(at, base) && e.Kind != connector.Throttled &&
		e.Kind != connector.Unavailable {
		e.Kind, e.Setting = connector.WrongAddress, "url"
		e.Message = fmt.Sprintf(
			"the server redirects to %.200s, which is not sent the token; if the repository has moved there, set url to its new address",
			at.Scheme+"://"+at.Host,
		)
		return
	}
	switch resp.StatusCode {
	case http.StatusUnauthorized:
		e.Setting, e.Message = "token", "the server rejected the credentials, or needs some; check token and username"
	case http.StatusForbidden:
		e.Setting, e.Message = "token", "the token may not read this repository; give it read access to its contents"
	case http.StatusNotFound:
		e.Setting, e.Message = "url", "the server has no repository at url, or hides it from this token; use the HTTPS clone address"
	}
}

// Check implements connector.Connector.
func (s *source) Check(ctx context.Context) error {
	h, err := s.remote.resolve(ctx, s.branch)
	if err != nil || s.folder == "" {
		return err
	}
	_, _, err = s.download(ctx, h)
	return err
}

// Changes implements connector.ChangeLister. It saves the download if the commit is the same.
func (s *source) Changes(ctx context.Context, cursor string, _ func(connector.Item) error) (string, error) {
	h, err := s.remote.resolve(ctx, s.branch)
	if err != nil {
		return "", err
	}
	if h.commit.String() != cursor {
		return "", connector.Errorf(connector.CursorExpired, "the branch has new commits")
	}
	return cursor, nil
}

// List implements connector.Connector.
func (s *source) List(ctx context.Context, yield func(connector.Item) error) (string, error) {
	h, err := s.remote.resolve(ctx, s.branch)
	if err != nil {
		return "", err
	}
	objs, root, err := s.download(ctx, h)
	if err != nil {
		return "", err
	}
	blobs := newBlobLoader(h.fetchBlobs)
	if err := s.walk(ctx, h, objs, root, func(item connector.Item) error {
		if h.partial && s.willFetch(item) {
			blobs.expect(plumbing.NewHash(item.Fingerprint))
		}
		return nil
	}); err != nil {
		return "", err
	}
	s.listed.Store(&snapshot{objs, blobs})
	if err := s.walk(ctx, h, objs, root, yield); err != nil {
		return "", err
	}
	return h.commit.String(), nil
}

// walk calls yield for the files below a tree.
func (s *source) walk(
	ctx context.Context,
	h head,
	objs objects,
	root plumbing.Hash,
	yield func(connector.Item) error,
) error {
	link, budget := s.linkPrefix(h), maxEntries
	return objs.walk(ctx, root, "", &budget, func(name string, blob plumbing.Hash) error {
		if filepaths.Skips(name, s.recordings) {
			return nil
		}

		item := connector.Item{
			ID:          filepaths.ID(path.Join(s.folder, name)),
			Path:        filepaths.Display(name),
			Fingerprint: blob.String(),
			Size:        int64(len(objs[blob])),
		}
		if link != "" {
			item.Link = link + filepaths.Escape(name)
		}
		return yield(item)
	})
}

// download returns the objects of a commit, and the tree of the synced folder.
func (s *source) download(ctx context.Context, h head) (objects, plumbing.Hash, error) {
	objs, err := h.fetchCommit(ctx)
	if err != nil {
		return nil, plumbing.ZeroHash, err
	}
	line, _, _ := bytes.Cut(objs[h.commit], []byte("\n"))
	tree := plumbing.NewHash(strings.TrimPrefix(string(line), "tree "))
	for name := range strings.FieldsFuncSeq(s.folder, func(r rune) bool { return r == '/' }) {
		entries, err := objs.readTree(tree)
		if err != nil {
			return nil, tree, err
		}
		tree = plumbing.ZeroHash
		for _, e := range entries {
			if e.mode == filemode.Dir && filepaths.Display(e.name) == filepaths.Display(name) {
				tree = e.hash
			}
		}
		if tree.IsZero() {
			return nil, tree, connector.SettingErrorf(connector.WrongAddress, "folder",
				"the branch has no folder %.200q; check folder and branch", s.folder)
		}
	}
	return objs, tree, nil
}

// linkPrefix returns the address of the synced folder in the server's web interface, or "" if it is unknown.
func (s *source) linkPrefix(h head) string {
	base := s.remote.api.Base
	view := map[string]string{"github.com": "/blob/", "gitlab.com": "/-/blob/", "bitbucket.org": "/src/", "codeberg.org": "/src/"}[base.Hostname()]
	if s.link != "" || view == "" {
		return s.link
	}
	repository := url.URL{
		Scheme: base.Scheme,
		Host:   base.Host,
		Path:   strings.TrimSuffix(base.Path, ".git") + view + path.Join(h.name, s.folder),
	}
	return repository.String()
}

// Fetch implements connector.Connector.
func (s *source) Fetch(ctx context.Context, item connector.Item) (io.ReadCloser, error) {
	listed, blob := s.listed.Load(), plumbing.NewHash(item.Fingerprint)
	if listed == nil {
		return nil, connector.Errorf(connector.Unavailable, "the repository has not been listed")
	}
	content, ok := listed.objects[blob]
	if !ok {
		var err error
		if content, err = listed.blobs.load(ctx, blob); err != nil {
			return nil, err
		}
	}
	if bytes.HasPrefix(content, []byte("version https://git-lfs.github.com/spec/")) {
		return nil, connector.Errorf(connector.Unsupported,
			"the file is stored in Git LFS, which is not supported; exclude it")
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}
