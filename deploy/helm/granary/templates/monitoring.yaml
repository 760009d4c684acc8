{{- $name := include "granary.name" . }}
{{- with .Values.monitoring }}
{{- if .serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "node") | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  jobLabel: app.kubernetes.io/name # "granary", which the alerts expect
  selector:
    matchLabels:
      {{- include "granary.selector" (list $ "node") | nindent 6 }}
  endpoints:
    - port: metrics
      interval: 15s
      # The operator gives each target the label "service", which displaces the one that alerts and dashboards use.
      # honorLabels would not do, because a Prometheus resource can override it.
      metricRelabelings:
        - {action: replace, sourceLabels: [exported_service], regex: (.+), targetLabel: service}
      {{- if $.Values.tls.secretName }}
      scheme: https
      tlsConfig: {insecureSkipVerify: true} # the certificate names the API's host, not the pod
      {{- end }}
{{- end }}
{{- if .alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "node") | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- $.Files.Get "files/prometheus/alerts.yaml" | nindent 2 }}
{{- end }}
{{- if .dashboards }}
{{- range $path, $text := $.Files.Glob "files/grafana/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard-{{ base $path | trimSuffix ".json" }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "node") | nindent 4 }}
    grafana_dashboard: "1"
data:
  {{ base $path }}: |
    {{- toString $text | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
