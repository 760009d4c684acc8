{{- $name := include "granary.name" . }}
{{- $kinds := list "node" }}
{{- if include "granary.hasBackups" . }}{{ $kinds = append $kinds "backup" }}{{ end }}
{{- range $kind := $kinds }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "granary.configName" (list $ $kind) }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "config") | nindent 4 }}
  # While an upgrade is unfinished or stuck, the pods of the previous revision need this to start again.
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
immutable: true
data:
  granary.yaml: |
    {{- include "granary.config" (list $ $kind) | nindent 4 }}
{{- end }}

{{- /* Pods of 0.8.0 and earlier mount a ConfigMap with a fixed name. Helm would delete it, so it is repeated unchanged. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "config") | nindent 4 }}
  annotations:
    kubernetes.io/description: Only pods of Granary 0.8.0 and earlier read this. Delete it when none is left.
data:
  {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
