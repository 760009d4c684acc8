# Values of the chart. docs/guides/kubernetes.md says which ones matter and how to install.

image:
  repository: granary
  tag: ""       # default: the chart's appVersion
  digest: ""    # sha256:…, instead of the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

namespace:
  # `helm template` writes the namespace, too, with these labels; `helm install` goes into one that is there.
  create: true
  labels:
    compliance: hipaa-soc2
    environment: production
    pod-security.kubernetes.io/enforce: restricted

# Secrets that you make before the first install. The chart makes none.
secrets:
  # master.key, signing.key, audit.key, receipts.key, gossip.key, redis-password, qdrant-api-key
  keys: granary-keys
  # ca.crt, tls.crt and tls.key for TLS between nodes; cert-manager's form. The DNS name is granary-node.
  nodes: granary-nodes

# The API's certificate: a Secret with tls.crt and tls.key. Without it, an ingress or a mesh in front does TLS.
tls:
  secretName: ""

# Settings of granary.yaml, as in docs/reference/configuration.md. They win over what the chart sets.
config: {}

# Nodes that serve the API and own nothing.
gateway:
  replicas: 3   # without autoscaling
  autoscaling:
    enabled: true
    minReplicas: 3
    maxReplicas: 50
    cpu: 70               # percent of what is requested
    memory: 80
    requestsPerSecond: 100 # of each node; needs an adapter for Prometheus. 0: not looked at
    behavior: {}
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {cpu: "1", memory: 1Gi}
  # How long a node that stops goes on serving, for balancers to notice.
  stopWait: 10s
  # Records of calls wait in a node's folder until the database has them. With a volume of its own they outlive the
  # pod, and gateways are a StatefulSet instead of a Deployment.
  persistence:
    enabled: false
    size: 2Gi
    storageClass: ""
  env: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Nodes that own tenants and knowledge bases: they process documents and search.
hosts:
  replicas: 5
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {cpu: "2", memory: 4Gi}
  env: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Granary's own autoscaler, for gateways and hosts; instead of the HorizontalPodAutoscaler.
autoscaler:
  enabled: false
  image: granary-autoscaler
  replicas: 2
  # A Secret with an operator's token, "token".
  tokenSecret: granary-operator
  server: ""  # URL of the API. Default: the service; with tls.secretName a name that the certificate has
  gateways: 3-50
  hosts: 3-100
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 128Mi}

service:
  type: ClusterIP
  port: 80
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  host: granary.example.com
  tlsSecretName: granary-ingress-tls

# The Gateway API.
httpRoute:
  enabled: false
  parentRefs: []
  hostnames: []

# PostgreSQL, made by the operator CloudNativePG, which has to be there.
postgres:
  enabled: true
  instances: 3
  imageName: ghcr.io/cloudnative-pg/postgresql:18.7-system-trixie
  parameters:
    max_connections: "200"
    shared_buffers: 256MB
    effective_cache_size: 1GB
    maintenance_work_mem: 64MB
    checkpoint_completion_target: "0.9"
    wal_buffers: 16MB
    default_statistics_target: "100"
    random_page_cost: "1.1"
    effective_io_concurrency: "200"
  storage:
    size: 500Gi
    storageClass: ""  # default: the cluster's. Take a fast one
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  # The operator's backup section.
  backup: {}
  # Another database: a Secret with its address, postgres://user:password@host/name. Set enabled: false.
  existingSecret: ""
  existingSecretKey: uri

redis:
  enabled: true
  image: docker.io/library/redis:7.4.2-bookworm
  maxMemory: 512mb
  resources:
    requests: {cpu: 100m, memory: 640Mi}
    limits: {memory: 640Mi}

# Vectors of knowledge bases.
qdrant:
  enabled: true
  replicas: 3
  # Copies of each vector.
  replicationFactor: 2
  image: docker.io/qdrant/qdrant:v1.16.3-unprivileged
  storage:
    size: 100Gi
    storageClass: ""  # default: the cluster's. Take a fast one
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "4", memory: 8Gi}

disruptionBudgets: true

networkPolicies:
  enabled: true
  # Who may call the API and read the metrics: rules of `from`. Empty: everybody in the cluster, and what is in front.
  clients: []
  scrapers: []
  # Networks that web pages, models and sign-in are not fetched from.
  blockedNetworks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 169.254.0.0/16, 100.64.0.0/10]
  # Further rules of `egress` for Granary's nodes, such as for a database outside the cluster.
  extraEgress: []

# For the operator of Prometheus.
monitoring:
  serviceMonitor: false
  alerts: false
  # ConfigMaps that Grafana's sidecar finds.
  dashboards: false
  labels: {}
