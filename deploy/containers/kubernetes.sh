#!/usr/bin/env bash
# kubernetes.sh COMMAND… starts a Kubernetes cluster of one node with the images in $IMAGES, and then runs the command.
# It has Services, DNS and persistent volumes. Nothing enforces network policies, or serves metrics to an autoscaler.
set -euo pipefail
. "$(dirname "$0")/daemons.sh"

dir=$STATE/kubernetes
pod_network=10.244.0.0/24
service_network=10.96.0.0/24
kubeconfig=$HOME/.kube/config
mkdir -p "$dir/cni" "$HOME/.kube"

# One self-signed certificate identifies the API server, and as an administrator all of its clients.
write_credentials() {
	openssl req -x509 -newkey rsa:2048 -noenc -days 2 -keyout "$dir/key.pem" -out "$dir/cert.pem" \
		-subj /O=system:masters/CN=admin -addext "subjectAltName=IP:$NODE_IP" 2>/dev/null

	kubectl config set-cluster test --server "https://$NODE_IP:6443" --certificate-authority "$dir/cert.pem"
	kubectl config set-credentials admin --client-certificate "$dir/cert.pem" --client-key "$dir/key.pem"
	kubectl config set-context test --cluster test --user admin
	kubectl config use-context test
} >/dev/null

start_control_plane() {
	start etcd --data-dir "$dir/etcd" --unsafe-no-fsync
	start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$NODE_IP" \
		--service-cluster-ip-range "$service_network" --authorization-mode RBAC --client-ca-file "$dir/cert.pem" \
		--tls-cert-file "$dir/cert.pem" --tls-private-key-file "$dir/key.pem" \
		--kubelet-client-certificate "$dir/cert.pem" --kubelet-client-key "$dir/key.pem" \
		--service-account-key-file "$dir/cert.pem" --service-account-signing-key-file "$dir/key.pem" \
		--service-account-issuer https://kubernetes.default.svc
	await kubectl get --raw /readyz

	# On a busy machine, the node may report late. Its pods must not be evicted for that.
	local client=(--kubeconfig "$kubeconfig" --leader-elect=false --secure-port 0)
	start kube-controller-manager "${client[@]}" --root-ca-file "$dir/cert.pem" --node-monitor-grace-period 10m \
		--service-account-private-key-file "$dir/key.pem" --flex-volume-plugin-dir "$dir/plugins"
	start kube-scheduler "${client[@]}"
}

start_containerd() {
	cat >"$dir/cni/pods.conf" <<-JSON
		{
		  "cniVersion": "0.4.0",
		  "name": "pods",
		  "type": "bridge",
		  "isDefaultGateway": true,
		  "hairpinMode": true,
		  "ipam": {"type": "host-local", "subnet": "$pod_network", "dataDir": "$dir/addresses"}
		}
	JSON

	# Sandboxes often lack AppArmor, the cgroup for huge pages, and the capability to lower an OOM score.
	cat >"$dir/containerd.toml" <<-TOML
		version = 2
		root = "$dir/containerd"

		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "docker.io/library/pause:stand-in"
		cni = {conf_dir = "$dir/cni", bin_dir = "$TOOLS/debian/usr/lib/cni"}
		disable_apparmor = true
		disable_hugetlb_controller = true
		restrict_oom_score_adj = true
	TOML

	start containerd --config "$dir/containerd.toml"
	await ctr version

	local image
	for image in "$IMAGES"/*.tar; do
		ctr --namespace k8s.io images import "$image" >/dev/null
	done
}

start_kubelet() {
	cat >"$dir/kubelet.yaml" <<-YAML
		kind: KubeletConfiguration
		apiVersion: kubelet.config.k8s.io/v1beta1
		authentication: {x509: {clientCAFile: $dir/cert.pem}}
		clusterDomain: cluster.local
		clusterDNS: [$NODE_IP]
		resolvConf: ""
		volumePluginDir: $dir/plugins

		# Take the host as it is, and change neither its kernel's settings nor this process's limits.
		failCgroupV1: false
		failSwapOn: false
		protectKernelDefaults: true
		maxOpenFiles: $(ulimit -H -n)
		oomScoreAdj: 0

		# The host's disk may be nearly full, and no registry could replace a deleted image.
		evictionHard: {memory.available: 200Mi}
		imageGCHighThresholdPercent: 100
	YAML

	start kubelet --config "$dir/kubelet.yaml" --kubeconfig "$kubeconfig" --root-dir "$dir/kubelet" --node-ip "$NODE_IP"
}

start_services() {
	# kube-proxy rewrites a Service's address only after a route was found for it.
	ip route add "$service_network" dev machine

	# The size of the connection tracking table belongs to the host, and 0 leaves it alone.
	start kube-proxy --kubeconfig "$kubeconfig" --cluster-cidr "$pod_network" --oom-score-adj 0 \
		--conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0

	cat >"$dir/Corefile" <<-TEXT
		. {
		  kubernetes cluster.local {
		    kubeconfig $kubeconfig
		  }
		}
	TEXT
	start coredns -conf "$dir/Corefile"
}

# No provisioner runs here, so the default storage class gets volumes in advance. They are never reused.
create_volumes() {
	cat <<-YAML
		kind: StorageClass
		apiVersion: storage.k8s.io/v1
		metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
		provisioner: kubernetes.io/no-provisioner
	YAML

	local name
	for name in disk-{1..20}; do
		mkdir -p "$dir/volumes/$name"
		cat <<-YAML
			---
			kind: PersistentVolume
			apiVersion: v1
			metadata: {name: $name}
			spec:
			  storageClassName: local
			  capacity: {storage: 1Ti}
			  accessModes: [ReadWriteOnce]
			  local: {path: $dir/volumes/$name}
			  nodeAffinity:
			    required: {nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [machine]}]}]}
		YAML
	done
}

write_credentials
start_containerd
start_control_plane
start_kubelet
start_services
create_volumes | kubectl create -f - >/dev/null
await kubectl wait node/machine --for condition=Ready --timeout 10s
await kubectl get serviceaccount/default configmap/kube-root-ca.crt

exec "$@"
