{{- include "granary.checkBackups" . }}
{{- if include "granary.hasBackups" . }}
{{- $name := include "granary.name" . }}
{{- $volume := .Values.backup.volume | default dict }}
{{- if and $volume.enabled (not $volume.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backup
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "backup") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # backups outlive the release
spec:
  accessModes: [ReadWriteOnce]
  {{- with $volume.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ $volume.size | default "100Gi" }}}}
{{- end }}
---
# One node writes the backups of the whole cluster, so an ordinary volume suffices, and no other pod gets the bucket's
# key. It owns no tenants, and the Service sends it no requests.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-backup
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "granary.labels" (list . "backup") | nindent 4 }}
spec:
  replicas: 1
  # A new pod on another machine could not attach the volume while the old one has it.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "granary.selector" (list . "backup") | nindent 6 }}
  template:
    {{- include "granary.node" (list . "backup" .Values.backup) | nindent 4 }}
{{- end }}
