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
	partial bool // the server can leave out blobs, and send them on request
	// from is where the refs came from. Hosts redirect only that request, and expect the others at the new address.
	from remote
	// capabilities are those that every request asks for.
	capabilities string
}

// resolve finds a branch or tag, or the default branch for "".
func (r remote) resolve(ctx context.Context, name string) (head, error) {
	data, final, err := r.api.ReadWithURL(ctx, httpapi.Request{
		URL:   "/info/refs",
		Query: url.Values{"service": {"git-upload-pack"}},
	})
	if err != nil {
		return head{}, err
	}
	if len(data) < 4 || !bytes.HasPrefix(data[4:], []byte("# service=git-upload-pack")) {
		return head{}, connector.SettingErrorf(connector.WrongAddress, "url",
			"url is not a Git repository with the smart HTTP protocol; use the HTTPS clone address")
	}
	refs := packp.NewAdvRefs()
	if err := refs.Decode(bytes.NewReader(data)); err != nil && !errors.Is(err, packp.ErrEmptyAdvRefs) {
		return head{}, httpapi.Malformed(err)
	}
	h := head{
		name: name,
		partial: refs.Capabilities.Supports(capability.Filter) &&
			refs.Capabilities.Supports(capability.AllowReachableSHA1InWant),
		from:         r.movedTo(final),
		capabilities: chooseCapabilities(refs.Capabilities),
	}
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
		return h, connector.SettingErrorf(connector.WrongAddress, "branch",
			"the repository is empty or has no default branch; set branch")
	case h.tip.IsZero():
		return h, connector.SettingErrorf(connector.WrongAddress, "branch",
			"the repository has no branch or tag %.200q; check branch", name)
	}
	h.commit = cmp.Or(h.commit, h.tip)
	return h, nil
}

// movedTo returns the remote whose refs are at an address.
func (r remote) movedTo(refs *url.URL) remote {
	path, ok := strings.CutSuffix(refs.EscapedPath(), "/info/refs")
	base, err := url.Parse(refs.Scheme + "://" + refs.Host + path)
	if !ok || err != nil {
		return r
	}
	return remote{r.api.Rebase(base)}
}

// chooseCapabilities picks from what the server offers. multi_ack changes nothing in a fetch without "have"
// lines, but Azure Repos refuses a client that does not ask for it.
func chooseCapabilities(offered *capability.List) string {
	chosen := "side-band-64k"
	if offered.Supports(capability.OFSDelta) {
		chosen += " ofs-delta"
	}
	if offered.Supports(capability.MultiACKDetailed) {
		return chosen + " multi_ack_detailed"
	} else if offered.Supports(capability.MultiACK) {
		return chosen + " multi_ack"
	}
	return chosen
}

// fetchCommit downloads the commit without its history and, if the server can, without its blobs.
func (h head) fetchCommit(ctx context.Context) (objects, error) {
	want := fmt.Sprintf("want %s %s shallow", h.tip, h.capabilities)
	if h.partial {
		return h.from.uploadPack(ctx, maxUnpackedBytes, want+" filter\n", "deepen 1\n", "filter blob:none\n")
	}
	return h.from.uploadPack(ctx, maxUnpackedBytes, want+"\n", "deepen 1\n")
}

// fetchBlobs downloads at least one blob, within a memory budget.
func (h head) fetchBlobs(ctx context.Context, blobs []plumbing.Hash, budget int64) (objects, error) {
	lines := []string{fmt.Sprintf("want %s %s\n", blobs[0], h.capabilities)}
	for _, blob := range blobs[1:] {
		lines = append(lines, fmt.Sprintf("want %s\n", blob))
	}
	return h.from.uploadPack(ctx, budget, lines...)
}

// uploadPack sends the lines of a request, and unpacks the response.
func (r remote) uploadPack(ctx context.Context, budget int64, lines ...string) (objects, error) {
	var request bytes.Buffer
	if err := pktline.NewEncoder(&request).EncodeString(append(lines, pktline.FlushString, "done\n")...); err != nil {
		return nil, err
	}
	body, err := r.api.Open(ctx, httpapi.Request{
		Method: http.MethodPost,
		URL:    "/git-upload-pack",
		Body:   request.Bytes(),
		Header: http.Header{
			"Content-Type": {"application/x-git-upload-pack-request"},
			"Accept":       {"application/x-git-upload-pack-result"},
		},
	})
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	for preamble := pktline.NewScanner(body); !bytes.HasPrefix(preamble.Bytes(), []byte("NAK")); {
		if !preamble.Scan() {
			return nil, packError(ctx, preamble.Err())
		}
	}
	objs, err := unpack(sideband.NewDemuxer(sideband.Sideband64k, body), budget)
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
	return &connector.Error{
		Kind:    connector.Unavailable,
		Message: "the server did not send the requested Git objects",
		Err:     err,
	}
}
