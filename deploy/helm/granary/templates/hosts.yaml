{{- if not (.Values.backup).restoring }}
{{- $name := include "granary.name" . }}
{{- $replicas := include "granary.replicas" (list . "StatefulSet" (printf "%s-host" $name) .Values.hosts.replicas .Values.autoscaler.enabled) }}
# A StatefulSet, because placement depends on node names: a restarted pod gets its partitions back.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-host
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "host") | nindent 4 }}
  {{- include "granary.autoscaled" $replicas | nindent 2 }}
spec:
  {{- $replicas | nindent 2 }}
  serviceName: {{ $name }}-nodes
  # Pods start in parallel but update one at a time. A node is ready when rebalancing has finished.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "granary.selector" (list . "host") | nindent 6 }}
  template:
    {{- include "granary.node" (list . "host" .Values.hosts) | nindent 4 }}
{{- end }}
