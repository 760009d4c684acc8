package e2e

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// importOnServer calls ImportRecords, and returns its last message. An empty content leaves the request's source.
func (u user) importOnServer(req *v1.ImportRecordsRequest, content string) (last *v1.ImportRecordsResponse, _ error) {
	if content != "" {
		req.Source = &v1.ImportRecordsRequest_Data{Data: []byte(content)}
	}

	stream, err := u.server.clients().docs.ImportRecords(u.t.Context(), req)
	for err == nil {
		var next *v1.ImportRecordsResponse
		if next, err = stream.Receive(); err == nil {
			last = next
		}
	}
	if errors.Is(err, io.EOF) {
		return last, nil
	}
	return last, err
}

func TestTheServerImportsLikeTheCommand_L7(t *testing.T) {
	runInParallel(t)
	u := newUser(t)
	u.run(0, "", "kb", "create", "k")
	docs := u.server.clients().docs
	request := func(file string) *v1.ImportRecordsRequest {
		return &v1.ImportRecordsRequest{Parent: "k", FileName: file}
	}
	expect := func(req *v1.ImportRecordsRequest, content, want string) {
		t.Helper()
		r, err := u.importOnServer(req, content)
		u.wants(fmt.Sprintf("%d created, %d unchanged, %d failed: %v",
			r.GetCreatedCount(), r.GetUnchangedCount(), r.GetFailedCount(), err), want)
	}

	const products = "id,name,price,off\n1,Pan,$8.00,15%\n2,Rug,\"$1,250.00\",5%\n"
	upload, err := docs.AppendUpload(t.Context(), &v1.AppendUploadRequest{Data: []byte(products)})
	if err != nil {
		t.Fatal(err)
	}
	req := request("products.csv")
	req.Source = &v1.ImportRecordsRequest_UploadToken{UploadToken: upload.GetUploadToken()}
	for _, req.DryRun = range []bool{true, false} {
		expect(req, "", "2 created, 0 unchanged, 0 failed: <nil>")
	}
	expect(req, "", "already used")
	u.edit("products.csv", products)
	u.wants(u.run(0, "", "doc", "import", "k", "products.csv").out, "2 unchanged")

	const staff = "id,title,readers\n1,Salaries,user:ann\n2,Bonuses,\n"
	req = request("staff.csv")
	expect(req, staff, "would overwrite 2 documents of the batch products.csv")
	expect(request("cut.json"), `[{"id": "cut", "text": "a"},`, "0 created, 0 unchanged, 0 failed: invalid_argument")

	req.IdPrefix, req.Roles = "column-", &v1.ImportRoles{Access: []string{"readers"}}
	expect(req, staff, "1 created, 0 unchanged, 1 failed: <nil>")
	req.IdPrefix, req.Access = "rule-", &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:ann"}}}}
	expect(req, staff, "cannot be combined")
	req.Roles = nil
	expect(req, staff, "2 created")

	u.server.clients().awaitAll(t, "k", time.Minute)
	for id, want := range map[string]string{"ann": "5", "bob": "2"} {
		res, err := u.server.clients().search.QueryTables(t.Context(), &v1.QueryTablesRequest{
			KnowledgeBase: "k",
			Sql:           "SELECT COUNT(*) FROM documents",
			AsUser:        &v1.EndUser{User: id},
		})
		if err != nil || res.GetRows()[0].GetCells()[0] != want {
			t.Errorf("%s sees %v, want %s: %v", id, res.GetRows(), want, err)
		}
	}
}
