{{- $name := include "granary.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "node") | nindent 4 }}
  {{- with (.Values.serviceAccount).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "gateway") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "granary.selector" (list . "gateway") | nindent 4 }}
  ports:
    - {name: api, port: {{ .Values.service.port }}, targetPort: api}
---
# Headless Service for peer discovery, including pods that are not ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "node") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "granary.nodes" . | nindent 4 }}
  ports:
    - {name: gossip, port: 7946}
    - {name: actors, port: 7947}
    - {name: metrics, port: 9464}
