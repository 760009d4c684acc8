# Three Granary nodes on one machine, with PostgreSQL, Redis, Qdrant, Prometheus and Grafana.
# Run ./setup.sh first to create the secrets and directories. See docs/guides/install.md.
# Put your own changes into compose.override.yaml, because an upgrade replaces this file.
# All ports are published on loopback only.
name: granary

x-node: &node
  image: ${GRANARY_IMAGE:-granary}${GRANARY_IMAGE_SUFFIX:-}
  user: ${GRANARY_USER:?run ./setup.sh first}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  stop_grace_period: 1m
  env_file: .env # a name without a value below would unset the complete image's HF_HUB_OFFLINE
  environment:
    - GRANARY_CONFIG=/etc/granary/granary.yaml # for `docker compose exec n1 granary backup list`
    - GRANARY_AUDIT_KEY_FILE
  depends_on:
    postgres: {condition: service_healthy}
  healthcheck:
    test: [CMD, /usr/bin/granary, ready, --timeout, 5s]
    interval: 10s
    timeout: 10s
    start_period: 10m # the first start downloads the embedding model

x-other: &other
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped

services:
  n1:
    <<: *node
    hostname: n1
    command: [serve, --config, /etc/granary/granary.yaml, --pull-model, --node, n1, --cluster-cert, /etc/granary/keys/n1.pem, --cluster-key, /etc/granary/keys/n1-key.pem]
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["./granary.yaml:/etc/granary/granary.yaml:ro", "./secrets/nodes:/etc/granary/keys:ro", "./data/n1:/var/lib/granary", "./backups:/var/backups/granary"]
  n2:
    <<: *node
    hostname: n2
    command: [serve, --config, /etc/granary/granary.yaml, --pull-model, --node, n2, --cluster-cert, /etc/granary/keys/n2.pem, --cluster-key, /etc/granary/keys/n2-key.pem]
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["./granary.yaml:/etc/granary/granary.yaml:ro", "./secrets/nodes:/etc/granary/keys:ro", "./data/n2:/var/lib/granary", "./backups:/var/backups/granary"]
  n3:
    <<: *node
    hostname: n3
    command: [serve, --config, /etc/granary/granary.yaml, --pull-model, --node, n3, --cluster-cert, /etc/granary/keys/n3.pem, --cluster-key, /etc/granary/keys/n3-key.pem]
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["./granary.yaml:/etc/granary/granary.yaml:ro", "./secrets/nodes:/etc/granary/keys:ro", "./data/n3:/var/lib/granary", "./backups:/var/backups/granary"]

  # Starts only with COMPOSE_PROFILES=slack. See docs/guides/slack.md.
  slack:
    <<: *other
    image: ${GRANARY_IMAGE:-granary}${GRANARY_IMAGE_SUFFIX:-}
    user: ${GRANARY_USER:?run ./setup.sh first}
    read_only: true
    stop_grace_period: 30s
    profiles: [slack]
    command: [slack, --server, "http://n1:8080", --public-url, "${SLACK_PUBLIC_URL:-http://127.0.0.1:8080}", --token-file, /etc/granary/slack/api-key, --bot-token-file, /etc/granary/slack/bot-token, --app-token-file, /etc/granary/slack/app-token]
    environment:
      SLACK_CHANNELS: ${SLACK_CHANNELS:-}
    depends_on:
      n1: {condition: service_healthy}
    healthcheck: {disable: true}
    volumes: ["./secrets/slack:/etc/granary/slack:ro"]

  postgres:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-admin
    secrets: [postgres-admin, postgres-granary]
    volumes: ["postgres:/var/lib/postgresql/data", "./postgres.sh:/docker-entrypoint-initdb.d/granary.sh:ro"]
    healthcheck:
      # Check over TCP: during initialization PostgreSQL listens on its Unix socket only.
      test: [CMD, pg_isready, --host, 127.0.0.1, --username, granary, --dbname, granary]
      interval: 2s
      timeout: 5s
      retries: 60

  redis:
    <<: *other
    image: redis:8.10.1
    user: "999:999"
    command: [redis-server, /run/secrets/redis]
    secrets: [redis]
    tmpfs: ["/data"]

  qdrant:
    <<: *other
    # setup.sh sets the version of a new installation. Older ones keep theirs, because Qdrant cannot skip one.
    image: qdrant/qdrant:${QDRANT_VERSION:-v1.16.3}
    environment:
      QDRANT__TELEMETRY_DISABLED: "true"
    volumes: ["qdrant:/qdrant/storage", "./secrets/services/qdrant.yaml:/qdrant/config/local.yaml:ro"]

  prometheus:
    <<: *other
    image: prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.time=30d]
    ports: ["127.0.0.1:9090:9090"]
    volumes: ["./prometheus.yaml:/etc/prometheus/prometheus.yaml:ro", "../prometheus:/etc/prometheus/granary:ro", "prometheus:/prometheus"]

  grafana:
    <<: *other
    image: grafana/grafana:12.1.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
    secrets: [grafana]
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - "./grafana.yaml:/etc/grafana/provisioning/datasources/granary.yaml:ro"
      - "../grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro"
      - "../grafana:/var/lib/grafana/dashboards/granary:ro"
      - "grafana:/var/lib/grafana"

secrets:
  postgres-admin: {file: ./secrets/services/postgres-admin}
  postgres-granary: {file: ./secrets/services/postgres-granary}
  redis: {file: ./secrets/services/redis.conf}
  grafana: {file: ./secrets/services/grafana}

volumes:
  postgres:
  qdrant:
  prometheus:
  grafana:
