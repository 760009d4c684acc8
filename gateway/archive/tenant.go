package archive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
	"time"
)

// Entries of a tenant's archive, in their order; then come the knowledge bases, and the
// manifest.
const (
	tenantName     = "tenant.json"
	workspacesName = "workspaces.jsonl"
	bindingsName   = "role_bindings.jsonl"
	keysName       = "api_keys.jsonl"
	groupsDir      = "groups/" // numbered pages, only if there are groups
	filesDir       = "files/"  // of the tenant, only if there are any: as documents are in a knowledge base
	partDir        = "knowledge_bases/"
)

// TenantHeader identifies the archive's tenant. Tenant is protobuf JSON.
type TenantHeader struct {
	Format  string          `json:"format"`
	Version int             `json:"version"`
	Created time.Time       `json:"created,omitzero"`
	Tenant  json.RawMessage `json:"tenant"`
}

// Workspace is one line of workspaces.jsonl.
type Workspace struct {
	ID          string    `json:"id"`
	DisplayName string    `json:"display_name,omitempty"`
	CreateTime  time.Time `json:"create_time,omitzero"` // informational; ignored on import
}

// Grant is a role and its scope. An empty scope is the whole tenant.
type Grant struct {
	Role          string `json:"role"`
	Workspace     string `json:"workspace,omitempty"`
	KnowledgeBase string `json:"knowledge_base,omitempty"`
	AllDocuments  bool   `json:"all_documents,omitempty"`
}

// Binding is one line of role_bindings.jsonl.
type Binding struct {
	Subject string `json:"subject"`
	Grant
}

// Key is one line of api_keys.jsonl. It records that a key existed, and cannot restore it.
type Key struct {
	ID          string    `json:"id"`
	DisplayName string    `json:"display_name,omitempty"`
	Grants      []Grant   `json:"grants"`
	CreateTime  time.Time `json:"create_time,omitzero"`
	CreatedBy   string    `json:"created_by,omitempty"`
	ExpireTime  time.Time `json:"expire_time,omitzero"`
}

// TenantLimits bound what a reader of a tenant's archive accepts.
type TenantLimits struct {
	KnowledgeBases, Workspaces, Bindings, Keys int
	Part                                       Limits // of each knowledge base; SourceBytes is of all together
}

// maxAccess bounds an entry of workspaces, bindings or keys, in bytes.
const maxAccess = 32 << 20

// TenantSink receives an archive's entries in order. Each is validated on its own; the archive as a whole is valid only
// once [ReadTenant] succeeds.
type TenantSink interface {
	Tenant(TenantHeader) error
	Workspace(Workspace) error
	Binding(Binding) error
	Key(Key) error
	Group(Group) error
	// Files returns the sink for the tenant's files. Part is called without an id once they are verified.
	Files() (Sink, error)
	// KnowledgeBase returns the sink for one knowledge base. Part is called once it is verified.
	KnowledgeBase(id string) (Sink, error)
	Part(id string, s Summary) error
}

// ReadTenant reads a tenant's archive to its end, like [Read].
func ReadTenant(r io.Reader, lim TenantLimits, sink TenantSink) (Summary, error) {
	in := &source{r: r}
	rd := &tenantReader{
		tar:        tar.NewReader(in),
		lim:        lim,
		sink:       sink,
		workspaces: make(map[string]bool),
		bindings:   make(map[Binding]bool),
		keys:       make(map[string]bool),
		parts:      make(map[string]bool),
	}
	s, err := rd.read()
	if err != nil {
		return Summary{}, in.cause(err)
	}
	return s, in.cause(rest(rd.tar, in))
}

type tenantReader struct {
	tar  *tar.Reader
	lim  TenantLimits
	sink TenantSink

	workspaces map[string]bool
	bindings   map[Binding]bool // without their roles
	keys       map[string]bool
	parts      map[string]bool
	files      map[string]int64 // sources of the tenant's files; nil: it has none
	again      int64            // bytes of them that knowledge bases have too: they are stored once
	sum        Manifest         // of what was read
	groupPages int
}

func (r *tenantReader) next() (*tar.Header, error) {
	h, err := r.tar.Next()
	if errors.Is(err, io.EOF) {
		return nil, invalidf("truncated: the manifest is missing")
	}
	if err == nil {
		err = regular(h)
	}
	return h, err
}

func (r *tenantReader) read() (Summary, error) {
	if err := r.own(tenantName, 1<<20, r.tenant); err != nil {
		return Summary{}, err
	}
	if err := r.access(); err != nil {
		return Summary{}, err
	}
	for {
		h, err := r.next()
		if err != nil {
			return Summary{}, err
		}
		if h.Name == manifestName {
			return r.end(h)
		}
		if err := r.groupsOrPart(h); err != nil {
			return Summary{}, err
		}
	}
}

// own reads the next entry, which must be the one of that name.
func (r *tenantReader) own(name string, limit int64, take func([]byte) error) error {
	h, err := r.next()
	if err != nil {
		return err
	}
	if h.Name != name {
		return invalidf("found entry %.80q, expected %s", h.Name, name)
	}
	data, e, err := whole(r.tar, h, limit)
	if err != nil {
		return err
	}
	r.sum.Entries = append(r.sum.Entries, e)
	return take(data)
}

func (r *tenantReader) tenant(data []byte) error {
	var h TenantHeader
	if err := json.Unmarshal(data, &h); err != nil || len(h.Tenant) == 0 {
		return invalidf("%s is not a valid JSON tenant record", tenantName)
	}
	if h.Format != Format || h.Version != TenantVersion {
		return invalidf("unsupported format %.40q version %d; this release reads tenant archives of %q version %d",
			h.Format, h.Version, Format, TenantVersion)
	}
	return r.sink.Tenant(h)
}

// access reads the tenant's access control entries.
func (r *tenantReader) access() error {
	if err := r.own(workspacesName, maxAccess, func(data []byte) error {
		return lines(workspacesName, data, r.lim.Workspaces, r.workspace)
	}); err != nil {
		return err
	}
	if err := r.own(bindingsName, maxAccess, func(data []byte) error {
		return lines(bindingsName, data, r.lim.Bindings, r.binding)
	}); err != nil {
		return err
	}
	return r.own(keysName, maxAccess, func(data []byte) error {
		return lines(keysName, data, r.lim.Keys, r.key)
	})
}

// lines reads one JSON object per line.
func lines[T any](name string, data []byte, most int, take func(T) error) error {
	for n := 0; len(data) > 0; n++ {
		line, after, whole := bytes.Cut(data, []byte("\n"))
		var v T
		if err := json.Unmarshal(line, &v); err != nil || !whole {
			return invalidf("%s contains an invalid line", name)
		}
		if n >= most {
			return invalidf("%s has more than %d lines", name, most)
		}
		if err := take(v); err != nil {
			return err
		}
		data = after
	}
	return nil
}

// resourceID matches the id of a knowledge base. That of a workspace also starts with a letter.
var resourceID = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// defaultWorkspace is in every tenant.
const defaultWorkspace = "default"

const maxDisplayName = 800 // bytes; the server takes 200 characters

func (r *tenantReader) workspace(w Workspace) error {
	if !resourceID.MatchString(w.ID) || w.ID[0] < 'a' || len(w.DisplayName) > maxDisplayName || r.workspaces[w.ID] {
		return invalidf("workspace %.80q is invalid or duplicated", w.ID)
	}
	r.workspaces[w.ID] = true
	return r.sink.Workspace(w)
}

func (r *tenantReader) grant(g Grant) error {
	switch {
	case g.Role != "viewer" && g.Role != "editor" && g.Role != "admin":
		return invalidf("invalid role %.80q", g.Role)
	case g.KnowledgeBase != "" && !resourceID.MatchString(g.KnowledgeBase):
		return invalidf("invalid knowledge base id %.80q", g.KnowledgeBase)
	case g.Workspace != "" && g.Workspace != defaultWorkspace && !r.workspaces[g.Workspace]:
		return invalidf("a role refers to workspace %.80q, which is not in the archive", g.Workspace)
	}
	return nil
}

func (r *tenantReader) binding(b Binding) error {
	if err := r.grant(b.Grant); err != nil {
		return err
	}
	place := b
	place.Role, place.AllDocuments = "", false
	if b.Subject == "" || len(b.Subject) > 256 || r.bindings[place] {
		return invalidf("the role binding of %.80q is duplicated or has no subject", b.Subject)
	}
	r.bindings[place] = true
	return r.sink.Binding(b)
}

func (r *tenantReader) key(k Key) error {
	if k.ID == "" || len(k.ID) > 64 || len(k.DisplayName) > maxDisplayName || r.keys[k.ID] {
		return invalidf("API key id %.80q is duplicated or empty", k.ID)
	}
	r.keys[k.ID] = true
	return r.sink.Key(k)
}

// part reads a knowledge base, which begins with h.
func (r *tenantReader) part(h *tar.Header) error {
	id, dir, sink, err := r.begin(h)
	if err != nil {
		return err
	}
	lim := r.lim.Part
	lim.SourceBytes -= r.sum.SourceBytes - r.again
	if dir == filesDir {
		lim.Documents = maxFiles
	}
	rd := newReader(r.tar, lim, sink)
	rd.id, rd.stored = id, r.files
	s, err := rd.read(func() (*tar.Header, error) {
		at := h
		if h = nil; at == nil {
			var err error
			if at, err = r.tar.Next(); err != nil {
				return nil, err
			}
		}
		name, ok := strings.CutPrefix(at.Name, dir)
		if !ok {
			return nil, invalidf("%s is truncated: its manifest is missing", dir)
		}
		own := *at
		own.Name = name
		return &own, nil
	})
	if err != nil {
		return err
	}
	last := rd.entries[len(rd.entries)-1]
	last.Name = dir + last.Name
	r.sum.add(s.Manifest, last)
	r.again += rd.again
	if dir == filesDir {
		r.files = rd.sources
	}
	return r.sink.Part(id, s)
}

// maxFiles is how many files an archive may have: a tenant may have any number.
const maxFiles = 10_000_000

// begin returns the part that an entry begins, and its sink.
func (r *tenantReader) begin(h *tar.Header) (id, dir string, sink Sink, err error) {
	if strings.HasPrefix(h.Name, filesDir) && len(r.parts) == 0 && r.files == nil {
		sink, err = r.sink.Files()
		return "", filesDir, sink, err
	}
	name, ok := strings.CutPrefix(h.Name, partDir)
	id, _, inside := strings.Cut(name, "/")
	if !ok || !inside || !resourceID.MatchString(id) || r.parts[id] {
		return "", "", nil, invalidf("entry %.80q is unexpected or out of order", h.Name)
	}
	if r.parts[id] = true; len(r.parts) > r.lim.KnowledgeBases {
		return "", "", nil, invalidf("the archive has more than %d knowledge bases", r.lim.KnowledgeBases)
	}
	sink, err = r.sink.KnowledgeBase(id)
	return id, partDir + id + "/", sink, err
}

func (m *Manifest) add(part Manifest, last Entry) {
	m.Entries = append(m.Entries, last)
	m.Documents += part.Documents
	m.Sources += part.Sources
	m.SourceBytes += part.SourceBytes
	m.Erased += part.Erased
}

// end checks what was read against the manifest.
func (r *tenantReader) end(h *tar.Header) (Summary, error) {
	data, e, err := whole(r.tar, h, maxPage)
	if err != nil {
		return Summary{}, err
	}
	var m Manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return Summary{}, invalidf("%s is not a valid JSON manifest", manifestName)
	}
	good := m.Version == TenantVersion && m.Documents == r.sum.Documents && m.Sources == r.sum.Sources &&
		m.SourceBytes == r.sum.SourceBytes &&
		m.Erased == r.sum.Erased &&
		len(m.Entries) == len(r.sum.Entries)
	for i := 0; good && i < len(m.Entries); i++ {
		good = m.Entries[i] == r.sum.Entries[i]
	}
	if !good {
		return Summary{}, invalidf("the contents do not match the manifest")
	}
	return Summary{m, e.SHA256}, nil
}
