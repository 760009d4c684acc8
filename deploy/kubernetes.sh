#!/usr/bin/env bash
# Runs tests against a real Kubernetes control plane, on this machine and without containers.
# Its programs, kubectl and helm are looked up in the folder GRANARY_KUBE_PROGRAMS or in PATH.
# Missing ones are built once, which takes about 15 minutes on two cores.
set -euo pipefail
cd "$(dirname "$0")/.."
export GOFLAGS="-trimpath ${GOFLAGS:-}" # lets all checkouts share the build cache

# Pairs of a program and its Go package.
programs=(
	etcd go.etcd.io/etcd/server/v3
	kube-apiserver k8s.io/kubernetes/cmd/kube-apiserver
	kube-controller-manager k8s.io/kubernetes/cmd/kube-controller-manager
	kubectl k8s.io/kubernetes/cmd/kubectl
	helm helm.sh/helm/v4/cmd/helm
)

in_path() {
	local i
	for ((i = 0; i < ${#programs[@]}; i += 2)); do
		type -P "${programs[i]}" >/dev/null || return 1
	done
}

build_programs() {
	local dir=$PWD/build/kube i
	mkdir -p "$dir"
	for ((i = 0; i < ${#programs[@]}; i += 2)); do
		local made=$dir/${programs[i]}
		if [ ! -x "$made" ] || [ tools/kube/servers/go.mod -nt "$made" ]; then
			echo "kubernetes: building ${programs[i]} into build/kube"
			go -C tools/kube/servers build -ldflags="-s -w" -o "$made" "${programs[i + 1]}"
		fi
	done
	export GRANARY_KUBE_PROGRAMS=$dir
}

[ -n "${GRANARY_KUBE_PROGRAMS:-}" ] || in_path || build_programs
. deploy/provide.sh
provide postgres redis prometheus
export GRANARY_TEST_REQUIRE_KUBERNETES=1 GRANARY_TEST_REQUIRE_POSTGRES=1 GRANARY_TEST_REQUIRE_REDIS=1
failed=0
for module in tools/kube cmd/granary-autoscaler/kubetest deploy/helm/test; do
	deploy/gotest.sh -C "$module" -vet=off -timeout 30m ${TESTFLAGS:-} ./... || failed=1
done
exit "$failed"
