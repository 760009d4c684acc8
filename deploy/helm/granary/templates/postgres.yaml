{{- if .Values.postgres.enabled }}
{{- $name := include "granary.name" . }}
{{- with .Values.postgres }}
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: {{ $name }}-postgres
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # deleting this resource deletes all data
spec:
  instances: {{ .instances }}
  imageName: {{ .imageName }}
  primaryUpdateStrategy: unsupervised
  postgresql:
    parameters:
      {{- toYaml .parameters | nindent 6 }}
    {{- if gt (int .instances) 1 }}
    # Synchronous replication: without it, a failover loses the latest commits.
    synchronous: {method: any, number: 1}
    {{- end }}
  bootstrap:
    initdb:
      database: granary
      owner: granary
      # Row-level security roles. The database owner cannot create roles.
      postInitApplicationSQL:
        - CREATE ROLE granary_tenant NOLOGIN
        - CREATE ROLE granary_system NOLOGIN
        - GRANT granary_tenant, granary_system TO granary
  storage:
    size: {{ .storage.size }}
    {{- with .storage.storageClass }}
    storageClass: {{ . }}
    {{- end }}
  resources:
    {{- toYaml .resources | nindent 4 }}
  {{- with .backup }}
  backup:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
