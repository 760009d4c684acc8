{{- if and (.Values.workers).enabled (not (.Values.backup).restoring) }}
{{- $name := include "granary.name" . }}
{{- $replicas := include "granary.replicas" (list . "Deployment" (printf "%s-worker" $name) .Values.workers.replicas .Values.autoscaler.enabled) }}
# A Deployment without a disruption budget, because a worker owns nothing: losing one only repeats its steps.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-worker
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "worker") | nindent 4 }}
  {{- include "granary.autoscaled" $replicas | nindent 2 }}
spec:
  {{- $replicas | nindent 2 }}
  selector:
    matchLabels:
      {{- include "granary.selector" (list . "worker") | nindent 6 }}
  # No surge, so that an update needs no further database connections.
  strategy:
    rollingUpdate: {maxUnavailable: 50%, maxSurge: 0}
  template:
    {{- include "granary.node" (list . "worker" .Values.workers) | nindent 4 }}
{{- end }}
