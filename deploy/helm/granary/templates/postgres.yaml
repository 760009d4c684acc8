{{- if include "granary.hasPostgresOperator" . }}
{{- $name := include "granary.name" . }}
{{- /* Only a real cluster returns a list, so `helm template` skips these checks. */}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-postgres" $name) }}
{{- fail "this release has a standalone PostgreSQL, and CloudNativePG would replace it with an empty database: keep postgres.standalone, or restore a backup into a new release" }}
{{- end }}
{{- if not (.Capabilities.APIVersions.Has "postgresql.cnpg.io/v1") }}
{{- fail "the cluster lacks the CloudNativePG operator: install it, or use your own database (postgres.existingSecret), or start with values-laptop.yaml. See docs/guides/kubernetes.md" }}
{{- end }}
{{- end }}
{{- with .Values.postgres }}
{{- /* `helm upgrade --reuse-values` omits values that the installed chart did not have. */}}
{{- $barman := .barmanCloud | default dict }}
{{- $recovery := .recovery | default dict }}
{{- $plugin := "barman-cloud.cloudnative-pg.io" }}
{{- $archive := $barman.serverName | default (printf "%s-postgres" $name) }}
{{- if and $barman.configuration (.backup | default dict).barmanObjectStore }}
{{- fail "postgres.barmanCloud replaces postgres.backup.barmanObjectStore: set postgres.backup.barmanObjectStore to null" }}
{{- end }}
{{- if ($barman.configuration | default dict).serverName }}
{{- fail "the plugin rejects postgres.barmanCloud.configuration.serverName: move it to postgres.barmanCloud.serverName" }}
{{- end }}
{{- if and $recovery.target (not $recovery.serverName) }}
{{- fail "postgres.recovery.target needs postgres.recovery.serverName: set it to the folder of the backups to restore" }}
{{- end }}
{{- if and $recovery.serverName (not $barman.configuration) }}
{{- fail "postgres.recovery needs postgres.barmanCloud.configuration: set it to the object store that has the backups" }}
{{- end }}
{{- if eq $archive ($recovery.serverName | default "") }}
{{- fail (printf "the restored database cannot archive into %q, which it is restored from: set postgres.barmanCloud.serverName to an unused name" $archive) }}
{{- end }}
{{- $variant := ternary "system" "standard" (not (empty (.backup | default dict).barmanObjectStore)) }}
{{- $image := .imageName | default (printf "ghcr.io/cloudnative-pg/postgresql:18.7-%s-trixie" $variant) }}
{{- $installed := lookup "postgresql.cnpg.io/v1" "Cluster" $.Release.Namespace (printf "%s-postgres" $name) }}
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: {{ $name }}-postgres
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # deleting this resource deletes all data
spec:
  instances: {{ .instances }}
  imageName: {{ $image }}
  {{- $parameters := merge (dict "max_connections" (include "granary.maxConnections" $)) (.parameters | default dict) }}
  primaryUpdateStrategy: unsupervised
  primaryUpdateMethod: {{ .primaryUpdateMethod | default (include "granary.primaryUpdateMethod" (list $installed $image $parameters)) }}
  smartShutdownTimeout: {{ dig "smartShutdownTimeout" 5 . }}
  postgresql:
    parameters:
      {{- toYaml $parameters | nindent 6 }}
    {{- if gt (int .instances) 1 }}
    # Synchronous replication: without it, a failover loses the latest commits.
    synchronous:
      method: any
      number: 1
      {{- if dig "failoverQuorum" true . }}
      failoverQuorum: true
      {{- end }}
    {{- end }}
  {{- if $barman.configuration }}
  plugins:
    - name: {{ $plugin }}
      isWALArchiver: true
      parameters: {barmanObjectName: {{ $name }}-postgres, serverName: {{ quote $archive }}}
  {{- end }}
  {{- if $recovery.serverName }}
  externalClusters:
    - name: backup
      plugin:
        name: {{ $plugin }}
        parameters: {barmanObjectName: {{ $name }}-postgres, serverName: {{ quote $recovery.serverName }}}
  bootstrap:
    recovery:
      source: backup
      # The operator writes this database and owner into the Secret that the nodes read.
      database: granary
      owner: granary
      {{- with $recovery.target }}
      recoveryTarget:
        {{- toYaml . | nindent 8 }}
      {{- end }}
  {{- else }}
  bootstrap:
    initdb:
      database: granary
      owner: granary
      # Row-level security roles. The database owner cannot create roles.
      postInitApplicationSQL:
        - CREATE ROLE granary_tenant NOLOGIN
        - CREATE ROLE granary_system NOLOGIN
        - GRANT granary_tenant, granary_system TO granary
  {{- end }}
  storage:
    size: {{ .storage.size }}
    {{- with .storage.storageClass }}
    storageClass: {{ . }}
    {{- end }}
  resources:
    {{- toYaml .resources | nindent 4 }}
  {{- with .backup }}
  backup:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if $barman.configuration }}
---
apiVersion: barmancloud.cnpg.io/v1
kind: ObjectStore
metadata:
  name: {{ $name }}-postgres
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # the Cluster is kept too, and unarchived WAL would fill its disk
spec:
  configuration:
    {{- toYaml $barman.configuration | nindent 4 }}
  {{- with $barman.retentionPolicy }}
  retentionPolicy: {{ . }}
  {{- end }}
  {{- with $barman.instanceSidecarConfiguration }}
  instanceSidecarConfiguration:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: postgresql.cnpg.io/v1
kind: ScheduledBackup
metadata:
  name: {{ $name }}-postgres
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
spec:
  cluster: {name: {{ $name }}-postgres}
  schedule: {{ $barman.schedule | default "0 0 2 * * *" | quote }}
  immediate: true # archived WAL is useless without a base backup
  backupOwnerReference: self
  method: plugin
  pluginConfiguration: {name: {{ $plugin }}}
{{- end }}
{{- end }}
{{- end }}
