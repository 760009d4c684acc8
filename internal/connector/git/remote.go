package git

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/format/pktline"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/capability"
	"github.com/go-git/go-git/v5/plumbing/protocol/packp/sideband"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/internal/httpapi"
)

// remote speaks version 0 of the smart HTTP protocol. It uses go-git's codecs without its transports, which
// are chosen through a global table and include local files and SSH.
type remote struct{ api *httpapi.Client }

// head is the synced branch or tag.
type head struct {
	name    string
	tip     plumbing.Hash // the commit, or its annotated tag
	commit  plumbing.Hash
	partial bool // the server can leave out blobs, and send them one by one
}

// resolve finds a branch or tag, or the default branch for "".
func (r remote) resolve(ctx context.Context, name string) (head, error) {
	data, err := r.api.Read(ctx, httpapi.Request{URL: "/info/refs", Query: url.Values{"service": {"git-upload-pack"}}})
	if err != nil {
		return head{}, err
	}
	if len(data) < 4 || !bytes.HasPrefix(data[4:], []byte("# service=git-upload-pack")) {
		return head{}, connector.SettingErrorf(connector.WrongAddress, "url", "url is not a Git repository with the smart HTTP protocol; use the HTTPS clone address")
	}
	refs := packp.NewAdvRefs()
	if err := refs.Decode(bytes.NewReader(data)); err != nil && !errors.Is(err, packp.ErrEmptyAdvRefs) {
		return head{}, httpapi.Malformed(err)
	}
	h := head{name: name, partial: refs.Capabilities.Supports(capability.Filter) && refs.Capabilities.Supports(capability.AllowReachableSHA1InWant)}
	if name == "" && refs.Head != nil {
		h.name, h.tip = "HEAD", *refs.Head
		for _, symref := range refs.Capabilities.Get(capability.SymRef) {
			if branch, ok := strings.CutPrefix(symref, "HEAD:refs/heads/"); ok {
				h.name = branch
			}
		}
	} else if h.tip = refs.References["refs/heads/"+name]; h.tip.IsZero() {
		h.tip, h.commit = refs.References["refs/tags/"+name], refs.Peeled["refs/tags/"+name]
	}
	switch {
	case h.tip.IsZero() && name == "":
		return h, connector.SettingErrorf(connector.WrongAddress, "branch", "the repository is empty or has no default branch; set branch")
	case h.tip.IsZero():
		return h, connector.SettingErrorf(connector.WrongAddress, "branch", "the repository has no branch or tag %.200q; check branch", name)
	}
	h.commit = cmp.Or(h.commit, h.tip)
	return h, nil
}

// fetchCommit downloads a commit without its history and, if the server can, without its blobs.
func (r remote) fetchCommit(ctx context.Context, h head) (objects, error) {
	if h.partial {
		return r.uploadPack(ctx, fmt.Sprintf("want %s side-band-64k ofs-delta shallow filter\n", h.tip), "deepen 1\n", "filter blob:none\n")
	}
	return r.uploadPack(ctx, fmt.Sprintf("want %s side-band-64k ofs-delta shallow\n", h.tip), "deepen 1\n")
}

func (r remote) fetchBlob(ctx context.Context, blob plumbing.Hash) (objects, error) {
	return r.uploadPack(ctx, fmt.Sprintf("want %s side-band-64k\n", blob))
}

// uploadPack sends the lines of a request, and unpacks the response.
func (r remote) uploadPack(ctx context.Context, lines ...string) (objects, error) {
	var request bytes.Buffer
	if err := pktline.NewEncoder(&request).EncodeString(append(lines, pktline.FlushString, "done\n")...); err != nil {
		return nil, err
	}
	body, err := r.api.Open(ctx, httpapi.Request{Method: http.MethodPost, URL: "/git-upload-pack", Body: request.Bytes(),
		Header: http.Header{"Content-Type": {"application/x-git-upload-pack-request"}, "Accept": {"application/x-git-upload-pack-result"}}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	for preamble := pktline.NewScanner(body); !bytes.HasPrefix(preamble.Bytes(), []byte("NAK")); {
		if !preamble.Scan() {
			return nil, packError(ctx, preamble.Err())
		}
	}
	objs, err := unpack(sideband.NewDemuxer(sideband.Sideband64k, body), maxUnpackedBytes)
	if err != nil {
		return nil, packError(ctx, err)
	}
	return objs, nil
}

func packError(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case connector.KindOf(err) != "":
		return err
	}
	return &connector.Error{Kind: connector.Unavailable, Message: "the server did not send the requested Git objects", Err: err}
}
