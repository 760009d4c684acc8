{{- if include "granary.hasStandalonePostgres" . }}
{{- $name := printf "%s-postgres" (include "granary.name" .) }}
{{- if and (.Capabilities.APIVersions.Has "postgresql.cnpg.io/v1") (lookup "postgresql.cnpg.io/v1" "Cluster" .Release.Namespace $name) }}
{{- fail "CloudNativePG runs this release's database, and postgres.standalone would replace it with an empty one: unset it, or restore a backup into a new release" }}
{{- end }}
{{- with .Values.postgres }}
{{- if or .existingSecret .backup (.barmanCloud).configuration (.recovery).serverName }}
{{- fail "postgres.standalone does not go with postgres.existingSecret, .backup, .barmanCloud or .recovery: use backup.volume or backup.bucket for backups" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-init
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
data:
  # The image runs this once, on an empty volume. Granary's login is no superuser, so row-level security applies to it.
  granary.sql: |
    \getenv password GRANARY_PASSWORD
    CREATE ROLE granary LOGIN CREATEROLE PASSWORD :'password';
    CREATE DATABASE granary OWNER granary;
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
spec:
  replicas: 1
  serviceName: {{ $name }}
  podManagementPolicy: Parallel # otherwise a rollback does not replace a pod that never became ready
  selector:
    matchLabels:
      {{- include "granary.selector" (list $ "postgres") | nindent 6 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storage.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .storage.size }}}}
  template:
    metadata:
      # No label has the version, so an upgrade of Granary does not restart the database.
      labels:
        {{- include "granary.selector" (list $ "postgres") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch # PostgreSQL refuses a data directory that its group can write
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: postgres
          image: {{ .imageName | default "docker.io/library/postgres:17" }}
          args:
            - postgres
            {{- range $key, $value := merge (dict "max_connections" (include "granary.maxConnections" $)) (.parameters | default dict) }}
            - {{ printf "--%s=%v" $key $value | quote }}
            {{- end }}
          env:
            # A subfolder, because the volume's root belongs to root and may hold lost+found.
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            - name: POSTGRES_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $.Values.secrets.keys }}, key: postgres-admin-password}
            - name: GRANARY_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ $.Values.secrets.keys }}, key: postgres-password}
          ports:
            - {name: postgres, containerPort: 5432}
          # Over TCP, because PostgreSQL listens only on its Unix socket while it is being initialized.
          readinessProbe:
            exec: {command: [pg_isready, --host=127.0.0.1, --username=granary]}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            {{- toYaml .resources | nindent 12 }}
          securityContext:
            {{- include "granary.confined" $ | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: init, mountPath: /docker-entrypoint-initdb.d, readOnly: true}
            - {name: sockets, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: init, configMap: {name: {{ $name }}-init}}
        - {name: sockets, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "postgres") | nindent 4 }}
spec:
  selector:
    {{- include "granary.selector" (list $ "postgres") | nindent 4 }}
  ports:
    - {name: postgres, port: 5432, targetPort: postgres}
{{- end }}
{{- end }}
