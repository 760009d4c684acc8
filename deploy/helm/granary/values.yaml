# The defaults are for production, and values-laptop.yaml is for a trial. See docs/guides/kubernetes.md.

image:
  repository: granary
  tag: ""       # default: the chart's appVersion
  # complete: the image TAG-complete, with the embedding model, Tesseract and ffmpeg (deploy/complete.Dockerfile).
  variant: small
  digest: ""    # sha256:…; overrides the tag and the variant
  pullPolicy: IfNotPresent
imagePullSecrets: []

namespace:
  # `helm template` renders the namespace with these labels. `helm install` needs an existing namespace.
  create: true
  labels:
    compliance: hipaa-soc2
    environment: production
    pod-security.kubernetes.io/enforce: restricted

# The chart creates no Secrets. `granary init kubernetes` prints these two.
secrets:
  # master.key, signing.key, audit.key, receipts.key, gossip.key, redis-password, qdrant-api-key,
  # and for postgres.standalone also postgres-password and postgres-admin-password.
  # A further key NAME is mounted if `config` names the file /etc/granary/keys/NAME.
  keys: granary-keys
  # ca.crt, tls.crt and tls.key for mutual TLS between nodes, as cert-manager writes them. DNS name: granary-node.
  nodes: granary-nodes

# Secret with the API's tls.crt and tls.key. If empty, an ingress or service mesh must terminate TLS.
tls:
  secretName: ""

# Server settings (docs/reference/configuration.md). They override the chart's own.
config: {}

# With the small image, each pod downloads the embedding model when it starts, and retries if that fails.
# To use a mirror, set HF_ENDPOINT in the `env` of gateway, hosts and workers.
pullModel: true

# The address ranges (CIDR) of your ingress controller or Gateway. Without them, all its clients count as one.
trustedProxies: []

# CA certificates that the nodes trust in addition to the public ones. Name a ConfigMap or a Secret.
privateCA:
  configMapName: ""
  secretName: ""
  key: ca.crt

# The following four apply to gateways, hosts, workers and the backup pod.
serviceAccount:
  annotations: {}  # such as eks.amazonaws.com/role-arn
extraVolumes: []
extraVolumeMounts: []
podSecurityContext: {}  # replaces the default: user, group and fsGroup 65532

# API nodes. They own no tenants and forward requests to the hosts.
gateway:
  replicas: 3   # used when autoscaling is disabled
  autoscaling:
    enabled: true
    minReplicas: 3
    maxReplicas: 50
    cpu: 70               # percent of the resource request
    memory: 80
    requestsPerSecond: 100 # per pod; needs a Prometheus adapter. 0 disables it
    behavior: {}
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {cpu: "1", memory: 1Gi}
  # How long a terminating pod keeps serving while load balancers deregister it.
  stopWait: 10s
  # Audit records are buffered on disk until they reach the database. Persistence keeps them if a pod is lost,
  # and makes the gateways a StatefulSet instead of a Deployment.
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

# Nodes that own tenants and knowledge bases. They run ingestion and search.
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

# Nodes that only parse and embed for the hosts. They own no data, so they suit spot instances.
workers:
  enabled: false
  replicas: 2
  resources:
    requests: {cpu: "2", memory: 1Gi}
    limits: {cpu: "2", memory: 4Gi}
  env: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# granary-autoscaler scales gateways, hosts and workers, replacing the HorizontalPodAutoscaler.
autoscaler:
  enabled: false
  image: ""  # a repository; default: image.repository followed by -autoscaler
  replicas: 2
  # Secret with an operator token under the key "token".
  tokenSecret: granary-operator
  server: ""  # API URL; default: the Service. With tls.secretName it uses HTTPS, and the certificate must have its name
  # Secret with the CA of the API's certificate under the key "ca.crt"; default: the system trust store.
  caSecret: ""
  # The nodes divide the database's connections. The default max_connections is enough for 150 of them.
  gateways: 3-20
  hosts: 3-35
  workers: 1-20 # with workers.enabled
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 128Mi}

# The Slack bot; see docs/guides/slack.md.
slack:
  enabled: false
  # Secret with the keys "api-key", "bot-token" and "app-token".
  secretName: granary-slack
  publicURL: ""  # at which users open Granary, for the links to sources
  channels: {}  # knowledge bases by channel id, such as C024BE91L: [handbook, faq]
  # As for the autoscaler.
  server: ""
  caSecret: ""
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}

service:
  type: ClusterIP
  port: 80
  annotations: {}

ingress:
  enabled: false
  className: ""
  # For ingress-nginx, which is retired: stream uploads and responses, and leave size limits to Granary.
  # Other controllers need their own equivalents. null removes an annotation.
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "600"
    nginx.ingress.kubernetes.io/proxy-send-timeout: "600"
  host: granary.example.com
  tlsSecretName: granary-ingress-tls

# An HTTPRoute for the Kubernetes Gateway API.
httpRoute:
  enabled: false
  parentRefs: []
  hostnames: []
  # 0s disables the timeout, which would cut off uploads and streams. Use null if your Gateway does not support timeouts.
  timeouts: {request: 0s}

# Granary's own backups, which one extra pod writes to a volume or a bucket. See docs/guides/kubernetes-backup.md.
# The schedule goes into `config.backup`. The default is one backup a day, of which seven are kept.
backup:
  volume:
    enabled: false
    size: 100Gi
    storageClass: ""
    existingClaim: ""  # a PersistentVolumeClaim of your own, instead
  # An existing S3-compatible bucket. Without a url, it is in the store of `bucket`, and uses that key.
  bucket:
    url: ""
    name: ""
    prefix: ""
    region: ""
    credentials: keys   # as for `bucket`
    existingSecret: ""
  # Removes all nodes, so that you can restore into an empty database from the backup pod.
  restoring: false
  # Tells `granary doctor` that you back up your own database by other means.
  external: false
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {cpu: "1", memory: 2Gi}
  env: []  # in addition to gateway.env
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# PostgreSQL. Requires the CloudNativePG operator, unless it is standalone.
postgres:
  enabled: true
  # One pod of the image postgres:17, without an operator or failover. It uses only imageName, parameters, storage
  # and resources. You cannot change this for an installed release.
  standalone: false
  instances: 3  # with 2, writes stop whenever the standby is unavailable
  # Promote a standby only if it has every acknowledged commit. Needs CloudNativePG 1.28 or later.
  failoverQuorum: true
  # Default: ghcr.io/cloudnative-pg/postgresql:18.7-standard-trixie. With backup.barmanObjectStore, it is the
  # deprecated 18.7-system-trixie, which has the programs for that.
  imageName: ""
  # How an update reaches the primary: switchover or restart. Default: switchover, unless the upgrade changes both
  # the image and parameters, which CloudNativePG allows only with restart.
  primaryUpdateMethod: ""
  # Seconds for which a stopping instance waits for its clients, while it rejects new ones. Nodes keep their
  # connections open, so it always waits this long.
  smartShutdownTimeout: 5
  parameters:
    # Default: 1200, or 1600 with autoscaled workers. Each node takes an equal share, up to 20.
    max_connections: ""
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
    storageClass: ""  # default: the cluster's default class. Use fast storage
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 4Gi}
  # WAL archiving and scheduled base backups. Requires the Barman Cloud plugin.
  barmanCloud:
    # The ObjectStore's spec.configuration: destinationPath, credentials, compression. Setting it enables backups.
    configuration: {}
    serverName: ""           # folder under destinationPath; default: the name of the PostgreSQL cluster
    schedule: "0 0 2 * * *"  # cron with six fields, seconds first
    retentionPolicy: 30d     # recovery window in days (d), weeks (w) or months (m). "" keeps all backups
    instanceSidecarConfiguration: {}
  # Creates the database from a backup in barmanCloud.configuration. No effect on an existing database.
  recovery:
    serverName: ""  # folder of the backups to restore
    target: {}      # CloudNativePG's recoveryTarget, such as targetTime; default: the end of the WAL archive
  # CloudNativePG's backup section. Its barmanObjectStore is deprecated: use barmanCloud.
  backup: {}
  # For an external database, set enabled: false and name a Secret with postgres://user:password@host/name.
  existingSecret: ""
  existingSecretKey: uri

# An existing S3-compatible bucket for source files. Without a name, they stay in PostgreSQL.
# Further settings go into `config.bucket`.
bucket:
  url: ""     # for example https://s3.eu-central-1.amazonaws.com
  name: ""
  prefix: ""
  region: ""  # default: the one in the URL
  # keys: those in existingSecret. aws: the pod's own identity, see serviceAccount.annotations.
  credentials: keys
  # A secret with the keys access-key-id and secret-access-key.
  existingSecret: ""

redis:
  enabled: true
  image: docker.io/library/redis:7.4.11-bookworm
  maxMemory: 512mb
  resources:
    requests: {cpu: 100m, memory: 640Mi}
    limits: {memory: 640Mi}

# External vector store.
qdrant:
  enabled: true
  replicas: 3
  # Replicas of each vector.
  replicationFactor: 2
  # Default: the installed image, or docker.io/qdrant/qdrant:v1.18.3-unprivileged in a new installation. With
  # `helm template`, it is v1.16.3. Raise it by one minor version at a time. See docs/guides/qdrant.md.
  image: ""
  storage:
    size: 100Gi
    storageClass: ""  # default: the cluster's default class. Use fast storage
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {cpu: "4", memory: 8Gi}

disruptionBudgets: true

networkPolicies:
  enabled: true
  # `from` rules for the API and metrics ports. An empty list allows all sources.
  clients: []
  scrapers: []
  # Networks excluded from egress to websites, model services and identity providers. Add the pod and
  # service networks if they use global IPv6 addresses.
  blockedNetworks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 169.254.0.0/16, 100.64.0.0/10, "fc00::/7", "fe80::/10"]
  # `to` rules for your own database, if it is in one of those networks: [{ipBlock: {cidr: 10.1.2.0/24}}].
  database:
    to: []
    port: 5432
  # Additional `egress` rules for Granary's nodes, for example to a model service in the cluster.
  extraEgress: []

# Resources for the Prometheus Operator.
monitoring:
  serviceMonitor: false
  alerts: false
  # ConfigMaps for Grafana's dashboard sidecar.
  dashboards: false
  labels: {}
