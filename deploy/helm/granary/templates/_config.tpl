{{/* The server's configuration file: (list $ "node"), or (list $ "backup") for the pod that writes the backups. */}}
{{- define "granary.config" -}}
{{- $kind := index . 1 }}
{{- with index . 0 }}
{{- $name := include "granary.name" . }}
{{- $keys := "/etc/granary/keys" }}
{{- $nodes := "/etc/granary/nodes" }}
{{- $config := dict
  "data" "/var/lib/granary"
  "listen" ":8080"
  "log_format" "json"
  "stop_wait" .Values.gateway.stopWait
  "tls" (dict "upstream" true)
  "auth" (dict "key_file" (printf "%s/signing.key" $keys))
  "encryption" (dict "master_key_file" (printf "%s/master.key" $keys))
  "audit" (dict "key_file" (printf "%s/audit.key" $keys))
  "receipts" (dict "key_file" (printf "%s/receipts.key" $keys))
  "metrics" (dict "listen" ":9464")
  "cluster" (dict
    "gossip" ":7946"
    "actors" ":7947"
    "join" (list (printf "%s-nodes:7946" $name))
    "ca_file" (printf "%s/ca.crt" $nodes)
    "cert_file" (printf "%s/tls.crt" $nodes)
    "key_file" (printf "%s/tls.key" $nodes)
    "gossip_key_file" (printf "%s/gossip.key" $keys)) }}
{{- if ((.Values.config).encryption).kms_uri }}
{{- $_ := unset $config "encryption" }}
{{- end }}
{{- with .Values.trustedProxies }}
{{- $_ := set $config "trusted_proxies" . }}
{{- end }}
{{- if .Values.tls.secretName }}
{{- $_ := set $config "tls" (dict "cert_file" "/etc/granary/tls/tls.crt" "key_file" "/etc/granary/tls/tls.key") }}
{{- end }}
{{- if or .Values.bucket.url .Values.bucket.name }}
{{- $bucket := pick .Values.bucket "name" "prefix" "region" }}
{{- $_ := set $bucket "url" (required "bucket.url is required" .Values.bucket.url) }}
{{- if include "granary.hasBucketKeys" . }}
{{- $_ := set $bucket "access_key_id_file" "/etc/granary/bucket/access-key-id" }}
{{- $_ := set $bucket "secret_access_key_file" "/etc/granary/bucket/secret-access-key" }}
{{- else }}
{{- $_ := set $bucket "credentials" .Values.bucket.credentials }}
{{- end }}
{{- $_ := set $config "bucket" $bucket }}
{{- end }}
{{- if .Values.redis.enabled }}
{{- $_ := set $config "redis" (dict "addresses" (list (printf "%s-redis:6379" $name))) }}
{{- if not (include "granary.setsEnv" (list . "GRANARY_REDIS_PASSWORD")) }}
{{- $_ := set $config.redis "password_file" (printf "%s/redis-password" $keys) }}
{{- end }}
{{- end }}
{{- if .Values.qdrant.enabled }}
{{- $_ := set $config "qdrant" (dict "url" (printf "http://%s-qdrant:6334" $name)) }}
{{- if not (include "granary.setsEnv" (list . "GRANARY_QDRANT_API_KEY")) }}
{{- $_ := set $config.qdrant "api_key_file" (printf "%s/qdrant-api-key" $keys) }}
{{- end }}
{{- $_ := set $config "embedding" (dict "vectors" "qdrant") }}
{{- end }}
{{- if include "granary.hasStandalonePostgres" . }}
{{- $_ := set $config "store_password_file" (printf "%s/postgres-password" $keys) }}
{{- /* Without a standby, requests have to wait until the database's pod is back. */}}
{{- $_ := set $config.cluster "outage_wait" "30s" }}
{{- end }}
{{- $config = mergeOverwrite $config (deepCopy .Values.config) }}
{{- if eq $kind "backup" }}
{{- $_ := set $config "backup" (merge (include "granary.backupLocation" . | fromYaml) ($config.backup | default dict)) }}
{{- else if include "granary.hasBackups" . }}
{{- $_ := unset $config "backup" }}
{{- end }}
{{- toYaml $config }}
{{- end }}
{{- end }}

{{/* The ConfigMap with that file. Its name changes with its content, so no upgrade alters what a running pod mounts. */}}
{{- define "granary.configName" -}}
{{ include "granary.name" (index . 0) }}-config-{{ include "granary.config" . | sha256sum | trunc 10 }}
{{- end }}
