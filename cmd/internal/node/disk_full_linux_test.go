package node_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/storagetest"
)

// E4: with a full data disk, a server still searches and deletes, and recovers when there is space.
func TestFullDiskStillAllowsSearchesAndDeletions(t *testing.T) {
	storagetest.OnSmallDisk(t, 96<<20, func(dir string) {
		s := nodetest.Start(t, func(c *node.Config) { c.Data = filepath.Join(dir, "data") })
		createKB(t, s, "handbook")
		var docs []string
		for i := range 3 {
			text := strings.Repeat(fmt.Sprintf("The ferry to island %d leaves at six from the north pier. ", i), 200)
			docs = append(
				docs,
				s.Settle(t, s.AddText(t, "handbook", fmt.Sprintf("ferry%d.txt", i), text).GetName()).GetName(),
			)
		}
		for _, step := range []string{"full", "after a restart"} {
			fillDisk(t, s, dir)
			_, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
				Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "handbook"},
				Source: &granaryv1.CreateDocumentRequest_Text{Text: "more"},
			})
			if err == nil || reason(t, err) != "STORE_FULL" {
				t.Errorf("%s: adding: %v", step, err)
			}
			fillDisk(t, s, dir)
			if hits := search(t, s, "handbook", "ferry pier").GetHits(); len(hits) == 0 {
				t.Errorf("%s: nothing found", step)
			}
			if _, err := s.Documents.DeleteDocument(
				t.Context(),
				&granaryv1.DeleteDocumentRequest{Name: docs[0]},
			); err != nil {
				t.Errorf("%s: deleting: %v", step, err)
			}
			docs = docs[1:]
			s.Restart()
		}
		if writing(t, s) != http.StatusServiceUnavailable {
			t.Error("/ready does not tell that writing does not work")
		}
		if err := os.Remove(filepath.Join(dir, "filler")); err != nil {
			t.Fatal(err)
		}
		for late := time.Now().Add(20 * time.Second); writing(t, s) != http.StatusOK; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(late) {
				t.Fatal("it does not go on by itself")
			}
		}
		s.Settle(t, s.AddText(t, "handbook", "raft.txt", "The raft is painted green.").GetName())
	})
}

// fillDisk takes all free space. It first waits until the node is allocating none: a reserve that the store
// is moving into its database is free space for a moment.
func fillDisk(t *testing.T, s *nodetest.Server, dir string) {
	t.Helper()
	nodetest.Await(t, "the audit log has prepared its next segment", func() bool {
		_, err := os.Stat(filepath.Join(s.Data, "audit", "spare"))
		return os.IsNotExist(err)
	})
	// Any write moves the reserve if that is due. This one loads no grain.
	if _, err := s.Operator.Cluster.ResumeCluster(t.Context(), &granaryv1.ResumeClusterRequest{}); err != nil {
		t.Fatal(err)
	}
	storagetest.Fill(t, dir, "filler")
}

func writing(t *testing.T, s *nodetest.Server) int {
	t.Helper()
	res, err := http.Get(s.URL + "/ready?for=writing")
	if err != nil {
		t.Fatal(err)
	}
	defer http.DefaultClient.CloseIdleConnections()
	defer res.Body.Close()
	return res.StatusCode
}
