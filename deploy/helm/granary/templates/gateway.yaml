{{- if not (.Values.backup).restoring }}
{{- $name := include "granary.name" . }}
{{- $volume := .Values.gateway.persistence }}
{{- $kind := ternary "StatefulSet" "Deployment" $volume.enabled }}
{{- $hpa := and .Values.gateway.autoscaling.enabled (not .Values.autoscaler.enabled) }}
{{- $replicas := include "granary.replicas" (list . $kind (printf "%s-gateway" $name) .Values.gateway.replicas (or $hpa .Values.autoscaler.enabled)) }}
apiVersion: apps/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}-gateway
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "gateway") | nindent 4 }}
  {{- include "granary.autoscaled" $replicas | nindent 2 }}
spec:
  {{- $replicas | nindent 2 }}
  selector:
    matchLabels:
      {{- include "granary.selector" (list . "gateway") | nindent 6 }}
  {{- if $volume.enabled }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $volume.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $volume.size }}}}
  {{- else }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  {{- end }}
  template:
    {{- include "granary.node" (list . "gateway" .Values.gateway) | nindent 4 }}
{{- if $hpa }}
{{- with .Values.gateway.autoscaling }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}-gateway
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "gateway") | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: {{ $kind }}
    name: {{ $name }}-gateway
  minReplicas: {{ .minReplicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    {{- range $resource, $percent := dict "cpu" .cpu "memory" .memory }}
    {{- if $percent }}
    - type: Resource
      resource:
        name: {{ $resource }}
        target: {type: Utilization, averageUtilization: {{ $percent }}}
    {{- end }}
    {{- end }}
    {{- if .requestsPerSecond }}
    - type: Pods
      pods:
        metric: {name: kb_requests_per_second}
        target: {type: AverageValue, averageValue: {{ .requestsPerSecond | quote }}}
    {{- end }}
  {{- with .behavior }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
