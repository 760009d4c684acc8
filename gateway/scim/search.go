package scim

import (
	"encoding/json"
	"net/http"
	"strings"

	scimerrors "github.com/elimity-com/scim/errors"
	"github.com/scim2/filter-parser/v2"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxPage is the largest page of SCIM, and of ListScimResources.
const maxPage = 200

// query is a request for a list, from a URL or from a body (RFC 7644, sections 3.4.2 and 3.4.3).
type query struct {
	selection
	Filter     string `json:"filter"`
	StartIndex int32  `json:"startIndex"`
	Count      int32  `json:"count"`
}

// page collects the results of a query.
type page struct {
	query
	total int32
	found []object
}

// search lists the resources of some kinds, one kind after the other.
func (a adapter) search(kinds ...*kind) handler {
	return func(r *http.Request) (object, error) {
		q, err := parseQuery(r)
		if err != nil {
			return nil, err
		}

		p := &page{query: q, found: []object{}}
		isValid := false
		for _, k := range kinds {
			where, fits := k.parseFilter(q.Filter)
			if !fits {
				continue
			}

			isValid = true
			if err := (resources{adapter: a, kind: k}).collect(r, where, p); err != nil {
				return nil, err
			}
		}
		if !isValid {
			return nil, scimerrors.ScimErrorInvalidFilter
		}

		return object{
			"schemas":      []string{"urn:ietf:params:scim:api:messages:2.0:ListResponse"},
			"totalResults": p.total,
			"startIndex":   q.StartIndex,
			"itemsPerPage": len(p.found),
			"Resources":    p.found,
		}, nil
	}
}

func parseQuery(r *http.Request) (q query, err error) {
	q = query{selection: selectionOf(r), Filter: r.URL.Query().Get("filter"), Count: maxPage}
	for name, number := range map[string]*int32{"startIndex": &q.StartIndex, "count": &q.Count} {
		if text := r.URL.Query().Get(name); text != "" && json.Unmarshal([]byte(text), number) != nil {
			return q, scimerrors.ScimErrorBadParams([]string{name})
		}
	}
	if r.Method == http.MethodPost {
		err = readJSON(r, &q)
	}

	q.StartIndex = max(q.StartIndex, 1)
	q.Count = min(max(q.Count, 0), maxPage)
	return q, err
}

// collect adds the resources that match a filter, which may be nil.
func (rs resources) collect(r *http.Request, where filter.Expression, p *page) error {
	req := &v1.ListScimResourcesRequest{
		Groups:      rs.isGroup,
		Limit:       maxPage,
		WithMembers: p.mayHaveMembers() || strings.Contains(strings.ToLower(p.Filter), "members"),
	}
	rs.narrow(req, where)

	// Without a filter, the tenant can skip to the page.
	before := p.total
	if where == nil {
		req.Offset = max(0, p.StartIndex-1-before)
		p.total += req.GetOffset()
	}

	for {
		res, err := rs.api.ListScimResources(r.Context(), req)
		if err != nil {
			return err
		}
		for _, stored := range res.GetResources() {
			if resource := rs.render(r, stored); rs.matches(where, resource) {
				p.add(rs.kind, resource)
			}
		}

		req.Offset += int32(len(res.GetResources()))
		isLast := req.GetOffset() >= res.GetTotalSize()
		if where == nil && (isLast || p.isFull()) {
			p.total = before + res.GetTotalSize()
			return nil
		}
		if isLast {
			return nil
		}
	}
}

func (p *page) add(k *kind, resource object) {
	if p.total++; p.total >= p.StartIndex && !p.isFull() {
		p.found = append(p.found, k.project(resource, p.selection))
	}
}

func (p *page) isFull() bool { return len(p.found) >= int(p.Count) }
