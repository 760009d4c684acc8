package containers

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const qdrantValues = `
hosts: {resources: {requests: {cpu: 100m}}}
pullModel: false
qdrant: {enabled: true, resources: {requests: {cpu: 100m, memory: 256Mi}}}
`

// qdrantLayout prints the number of peers that a pod knows, and the copies of each shard of the first collection.
const qdrantLayout = `
	get() { curl --silent --fail --header "api-key: $(cat keys/qdrant-api-key)" "$address:6333$1"; }
	address=$(kubectl get pod -n granary granary-qdrant-%d -o jsonpath={.status.podIP})
	get /cluster | jq -j '.result.peers | length, " peers, copies "'
	get "/collections/$(get /collections | jq -r '.result.collections[0].name')/cluster" |
		jq -c '[.result | .local_shards[], .remote_shards[] | select(.state == "Active")] | group_by(.shard_id) | map(length)'`

func TestTheChartSurvivesTheLossOfAnyQdrantVolume_E6_H1(t *testing.T) {
	o := newOperator(t)
	if _, err := os.Stat(os.Getenv("IMAGES") + "/qdrant.tar"); err != nil {
		t.Skip("GRANARY_TEST_QDRANT names no executable")
	}
	expectAllCopies := func() {
		t.Helper()
		for pod := range 3 {
			o.expect("3 peers, copies [2,2,2]", fmt.Sprintf(qdrantLayout, pod))
		}
	}

	// The first document arrives as early as it can, while Qdrant's pods are still looking for each other.
	o.write("qdrant.yaml", qdrantValues)
	o.run(`
		granary init kubernetes --keys keys | kubectl create -f -
		helm install granary deploy/helm/granary -n granary -f deploy/helm/granary/values-laptop.yaml -f qdrant.yaml
		kubectl rollout status -n granary deployment/granary-gateway`)
	load := o.useService("keys/token")
	o.run(`echo "; export GRANARY_OPERATOR_TOKEN=$(cat keys/operator-token)" >>exports`)
	o.settle()
	expectAllCopies()

	for pod := range 3 {
		load.planned(fmt.Sprint("empty the volume of pod ", pod), func() {
			replace := o.block("../runbooks/vector-shards", "Replace a volume", 0)
			o.change(strings.ReplaceAll(replace, "-1", fmt.Sprint("-", pod)))
			o.expectFailure("VECTOR_COPIES_MISSING", "granary cluster health")

			o.run("granary cluster repair-vectors")
			expectAllCopies()
			o.run("granary kb check handbook --fail-if-missing")
		})
	}

	// All pods restart at once, and the first is empty. It must wait for the others, and found no cluster of its own.
	load.planned("empty the first pod while the others are down", func() {
		o.change(`
			kubectl scale -n granary statefulset/granary-qdrant --replicas 0
			kubectl delete -n granary pvc/storage-granary-qdrant-0
			kubectl scale -n granary statefulset/granary-qdrant --replicas 1
			kubectl wait -n granary pod/granary-qdrant-0 --for create
			kubectl wait -n granary pod/granary-qdrant-0 --for jsonpath={.status.phase}=Running
			sleep 10
			kubectl scale -n granary statefulset/granary-qdrant --replicas 3`)
		o.await("granary cluster repair-vectors")
		expectAllCopies()
	})

	o.await("granary kb check handbook --fail-if-missing; granary cluster health")
	found := o.run("granary search handbook 'vacation days' --mode vector --json")
	if !strings.Contains(found, "vacation.md") || strings.Contains(found, "keyword_search") {
		t.Errorf("vector search is not back:\n%s", found)
	}
	o.expectDocuments(load.acknowledged())
}
