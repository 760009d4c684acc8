{{- /* `helm install` needs an existing namespace and will not adopt it, so only `helm template` renders this.
It has no API server to ask, so its capabilities list API groups but no kinds. */}}
{{- if and .Values.namespace.create (not (.Capabilities.APIVersions.Has "v1/Pod")) }}
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .Release.Namespace }}
  labels:
    {{- toYaml .Values.namespace.labels | nindent 4 }}
{{- end }}
