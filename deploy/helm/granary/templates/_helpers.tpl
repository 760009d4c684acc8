{{- define "granary.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{/* Selector labels of a component: (list $ "gateway") */}}
{{- define "granary.selector" -}}
app.kubernetes.io/name: granary
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{- define "granary.labels" -}}
{{ include "granary.selector" . }}
{{- with index . 0 }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}
{{- end }}

{{/* Labels shared by gateways, hosts and workers. */}}
{{- define "granary.nodes" -}}
app.kubernetes.io/name: granary
app.kubernetes.io/instance: {{ .Release.Name }}
granary.dev/node: "true"
{{- end }}

{{- define "granary.image" -}}
{{- with .Values.image }}
{{- $tag := .tag | default $.Chart.AppVersion }}
{{- if eq (toString .variant) "complete" }}{{ $tag = printf "%s-complete" (trimSuffix "-complete" $tag) }}{{ end }}
{{- .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ $tag }}{{ end }}
{{- end }}
{{- end }}

{{/* Charts up to 0.8.0 defaulted to granary-autoscaler, whatever image.repository was. Where that works, it stays. */}}
{{- define "granary.autoscalerRepository" -}}
{{- $repository := printf "%s-autoscaler" .Values.image.repository }}
{{- $live := lookup "apps/v1" "Deployment" .Release.Namespace (printf "%s-autoscaler" (include "granary.name" .)) }}
{{- range dig "spec" "template" "spec" "containers" list $live }}
{{- if and (hasPrefix "granary-autoscaler:" .image) (dig "status" "readyReplicas" 0 $live) }}{{ $repository = "granary-autoscaler" }}{{ end }}
{{- end }}
{{- .Values.autoscaler.image | default $repository }}
{{- end }}

{{/* Not empty if the values set an environment variable for any node: (list $ "NAME").
The chart then names no file for that secret, because the file would override the variable. */}}
{{- define "granary.setsEnv" -}}
{{- $values := (index . 0).Values }}
{{- range $role := list $values.gateway $values.hosts ($values.workers | default dict) }}
{{- range $role.env }}{{ if eq .name (index $ 1) }}true{{ end }}{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if the bucket's credentials come from a Secret. */}}
{{- define "granary.hasBucketKeys" -}}
{{- if and .Values.bucket.url (eq (.Values.bucket.credentials | default "keys") "keys") }}true{{ end }}
{{- end }}

{{/* Not empty if CloudNativePG runs the database. */}}
{{- define "granary.hasPostgresOperator" -}}
{{- if and .Values.postgres.enabled (not .Values.postgres.standalone) }}true{{ end }}
{{- end }}

{{/* Not empty if the chart runs the database itself, in one pod. */}}
{{- define "granary.hasStandalonePostgres" -}}
{{- if and .Values.postgres.enabled .Values.postgres.standalone }}true{{ end }}
{{- end }}

{{- define "granary.store" -}}
{{ .Values.postgres.existingSecret | default (printf "%s-postgres-app" (include "granary.name" .)) }}
{{- end }}

{{- define "granary.scheme" -}}
{{ if .Values.tls.secretName }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}

{{/* Security context of every container. */}}
{{- define "granary.confined" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{/* Spreads a component's pods over machines and zones: (list $ "gateway") */}}
{{- define "granary.spread" -}}
{{- range $key := list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
- maxSkew: 1
  topologyKey: {{ $key }}
  whenUnsatisfiable: ScheduleAnyway
  labelSelector:
    matchLabels:
      {{- include "granary.selector" $ | nindent 6 }}
{{- end }}
{{- end }}

{{/* Replica count of a component: (list $ "StatefulSet" "name" count scaled).

An autoscaled component has no count, so that a rollback to its revision leaves the count alone. Removing the count from
an existing workload would reset it to 1, though, unless Helm applies server-side and another manager owns the field too.
Until then the workload keeps its live count. */}}
{{- define "granary.replicas" -}}
{{- $ := index . 0 }}
{{- if not (index . 4) }}
replicas: {{ index . 3 }}
{{- else }}
{{- $live := lookup "apps/v1" (index . 1) $.Release.Namespace (index . 2) }}
{{- $serverSide := false }}
{{- $handedOver := false }}
{{- range dig "metadata" "managedFields" list $live }}
{{- if eq .manager "helm" }}
{{- $serverSide = or $serverSide (eq .operation "Apply") }}
{{- else if hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas" }}
{{- $handedOver = true }}
{{- end }}
{{- end }}
{{- if and $live (not (and $serverSide $handedOver)) (ne (dig "metadata" "annotations" "granary.dev/replicas" "" $live) "autoscaled") }}
replicas: {{ $live.spec.replicas }}
{{- end }}
{{- end }}
{{- end }}

{{/* Marks a workload whose manifest has no count. It takes the output of granary.replicas. */}}
{{- define "granary.autoscaled" -}}
{{- if not . }}
annotations: {granary.dev/replicas: autoscaled}
{{- end }}
{{- end }}

{{/* PostgreSQL connections that all nodes need, with the extra gateway of a rolling update. By default they divide what there is, and 7 each suffice. */}}
{{- define "granary.connections" -}}
{{- $each := int (dig "store_connections" 7 .Values.config) }}
{{- $gateways := ternary .Values.gateway.autoscaling.maxReplicas .Values.gateway.replicas .Values.gateway.autoscaling.enabled }}
{{- $hosts := .Values.hosts.replicas }}
{{- if .Values.autoscaler.enabled }}
{{- $gateways = splitList "-" .Values.autoscaler.gateways | last }}
{{- $hosts = splitList "-" .Values.autoscaler.hosts | last }}
{{- end }}
{{- $workers := 0 }}
{{- if (.Values.workers).enabled }}
{{- $workers = ternary (splitList "-" (toString .Values.autoscaler.workers) | last) .Values.workers.replicas .Values.autoscaler.enabled }}
{{- end }}
{{- mul $each (add $gateways $hosts $workers (ternary 0 1 (empty (include "granary.hasBackups" .))) (ternary 0 1 .Values.gateway.persistence.enabled)) }}
{{- end }}

{{/* PostgreSQL's max_connections. The default does not follow the replicas, because a change restarts the database. */}}
{{- define "granary.maxConnections" -}}
{{- $default := "1200" }}
{{- if and (.Values.workers).enabled .Values.autoscaler.enabled }}{{ $default = "1600" }}{{ end }}
{{- (.Values.postgres.parameters).max_connections | default $default }}
{{- end }}

{{/*
The default update method of PostgreSQL's primary: (list $installedCluster $image $parameters).
With switchover, CloudNativePG rejects an update that changes both the image and parameters.
*/}}
{{- define "granary.primaryUpdateMethod" -}}
{{- $installed := (index . 0).spec | default dict }}
{{- $method := "switchover" }}
{{- if and $installed (ne $installed.imageName (index . 1)) }}
{{- range $key, $value := index . 2 }}
{{- if ne (dig "postgresql" "parameters" $key "" $installed) $value }}{{ $method = "restart" }}{{ end }}
{{- end }}
{{- end }}
{{- $method }}
{{- end }}
