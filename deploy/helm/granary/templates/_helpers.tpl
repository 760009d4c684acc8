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

{{/* Labels shared by gateways and hosts. */}}
{{- define "granary.nodes" -}}
app.kubernetes.io/name: granary
app.kubernetes.io/instance: {{ .Release.Name }}
granary.dev/node: "true"
{{- end }}

{{- define "granary.image" -}}
{{- with .Values.image }}{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}{{ end }}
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

{{/* Replica count of a component: (list $ "StatefulSet" "name" first scaled). An autoscaled component keeps
its live count, because Kubernetes resets a missing count to 1. */}}
{{- define "granary.replicas" -}}
{{- $ := index . 0 }}
{{- if not (index . 4) }}
replicas: {{ index . 3 }}
{{- else if $.Capabilities.APIVersions.Has "v1/Pod" }}
replicas: {{ dig "spec" "replicas" (index . 3) (lookup "apps/v1" (index . 1) $.Release.Namespace (index . 2)) }}
{{- end }}
{{- end }}

{{/* Maximum number of PostgreSQL connections of all nodes. */}}
{{- define "granary.connections" -}}
{{- $each := int (dig "store_connections" 20 .Values.config) }}
{{- $gateways := ternary .Values.gateway.autoscaling.maxReplicas .Values.gateway.replicas .Values.gateway.autoscaling.enabled }}
{{- mul $each (add $gateways .Values.hosts.replicas) }}
{{- end }}
