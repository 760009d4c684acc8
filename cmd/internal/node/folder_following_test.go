package node_test

import (
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestARuleFollowsATreeThatTheGoClientAdds_M10(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "handbook")
	handbook := ok(client.New(s.URL, client.Token(s.Token)))(t).KB("handbook")

	home := ok(filepath.EvalSymlinks(t.TempDir()))(t)
	for _, name := range []string{"one/hr/pay.md", "one/hr/bonus.md", "two/people/pay.md", "two/people/bonus.md"} {
		file := filepath.Join(home, name)
		ok(0, os.MkdirAll(filepath.Dir(file), 0o700))(t)
		ok(0, os.WriteFile(file, []byte("The text of "+filepath.Base(name)), 0o600))(t)
	}
	ok(handbook.Add(t.Context(), filepath.Join(home, "one")))(t)
	ok(s.Rules.SetFolderAccess(t.Context(), &v1.SetFolderAccessRequest{
		KnowledgeBase: "handbook",
		Folder:        filepath.Join(home, "one/hr"),
		Change:        &v1.SetFolderAccessRequest_Access{Access: namedRule("", "user:ann")},
	}))(t)

	added := ok(handbook.Add(t.Context(), filepath.Join(home, "two")))(t)
	if len(added) != 2 || len(added[0].GetRestrictedBy()) == 0 || len(added[1].GetRestrictedBy()) == 0 {
		t.Errorf("the copies are %v", added)
	}
}
