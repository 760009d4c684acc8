{{/* Pod template of a node: (list $ "gateway" .Values.gateway), and likewise for "host", "worker" and "backup". */}}
{{- define "granary.node" -}}
{{- $ := index . 0 }}
{{- $role := index . 1 }}
{{- $v := index . 2 }}
{{- $name := include "granary.name" $ }}
{{- $volume := and (eq $role "gateway") $v.persistence.enabled }}
{{- $isBackup := eq $role "backup" }}
{{- $idles := and $isBackup $v.restoring }}
{{- $configKind := list $ (ternary "backup" "node" $isBackup) }}
{{- $config := include "granary.config" $configKind }}
{{- $backupVolume := and $isBackup (include "granary.hasBackupVolume" $) }}
{{- $backupKeys := and $isBackup (include "granary.hasBackupKeys" $) }}
{{- $standalone := include "granary.hasStandalonePostgres" $ }}
{{- $keyFiles := regexFindAll `/etc/granary/keys/[-.\w]+` $config -1 | uniq }}
{{- $ca := $.Values.privateCA | default dict }}
{{- $hasCA := or $ca.configMapName $ca.secretName }}
{{- if and $ca.configMapName $ca.secretName }}
{{- fail "set only one of privateCA.configMapName and privateCA.secretName" }}
{{- end }}
metadata:
  annotations:
    checksum/config: {{ sha256sum $config }}
    {{- with $v.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  labels:
    {{- include "granary.labels" (list $ $role) | nindent 4 }}
    granary.dev/node: "true"
    {{- with $v.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: false
  {{- with $.Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- $user := $.Values.podSecurityContext | default (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
    {{- $confined := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
    {{- if $backupVolume }}{{/* Otherwise each start changes the owner of every file of the backups. */}}
    {{- $_ := set $confined "fsGroupChangePolicy" "OnRootMismatch" }}
    {{- end }}
    {{- toYaml (mergeOverwrite $confined $user) | nindent 4 }}
  # Leaves time for the node to drain.
  terminationGracePeriodSeconds: 120
  topologySpreadConstraints:
    {{- include "granary.spread" (list $ $role) | nindent 4 }}
  {{- with $v.nodeSelector }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $v.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $v.affinity }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: granary
      image: {{ include "granary.image" $ }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      args:
        {{- if $idles }}
        - idle
        {{- else }}
        - serve
        - --config=/etc/granary/config/granary.yaml
        - --node=$(POD_NAME)
        - --advertise=$(POD_IP)
        - --roles={{ ternary "gateway" $role $isBackup }}
        {{- if and $.Values.pullModel (not $isBackup) }}
        - --pull-model
        {{- end }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        # Where the release runs tells its own database from a copy. Kubernetes puts its CA into every namespace.
        {{- if not (include "granary.setsEnv" (list $ "GRANARY_INSTALLATION")) }}
        - name: KUBERNETES_CA
          valueFrom:
            configMapKeyRef: {name: kube-root-ca.crt, key: ca.crt}
        - name: GRANARY_INSTALLATION
          value: {{ $.Release.Namespace }}/{{ $.Release.Name }} $(KUBERNETES_CA)
        {{- end }}
        {{- if $hasCA }}
        - {name: SSL_CERT_DIR, value: "/etc/ssl/certs:/etc/granary/ca"}
        {{- end }}
        {{- if include "granary.hasExternalBackups" $ }}
        - {name: GRANARY_BACKUP_EXTERNAL, value: "1"}
        {{- end }}
        {{- if $isBackup }}
        # It serves no clients, so Granary's autoscaler must not count it as a gateway.
        - {name: GRANARY_BACKUP_DEDICATED, value: "1"}
        # For `granary backup list` and `granary backup restore`.
        - {name: GRANARY_CONFIG, value: /etc/granary/config/granary.yaml}
        {{- with $v.bucket }}
        {{- if and .name .url }}
        - {name: GRANARY_BACKUP_BUCKET_URL, value: {{ quote .url }}}
        {{- with .region }}
        - {name: GRANARY_BACKUP_BUCKET_REGION, value: {{ quote . }}}
        {{- end }}
        {{- if not $backupKeys }}
        - {name: GRANARY_BACKUP_BUCKET_CREDENTIALS, value: {{ quote .credentials }}}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- end }}
        {{- if $standalone }}
        - {name: GRANARY_STORE, value: "postgres://granary@{{ $name }}-postgres/granary"}
        {{- else }}
        {{- if not (include "granary.setsEnv" (list $ "GRANARY_STORE")) }}
        - {name: GRANARY_STORE_FILE, value: /etc/granary/store/url}
        {{- end }}
        # Images up to 0.6.0 do not read the file.
        - name: GRANARY_STORE
          valueFrom:
            secretKeyRef:
              name: {{ include "granary.store" $ }}
              key: {{ $.Values.postgres.existingSecretKey }}
        {{- end }}
        {{- if and $.Values.redis.enabled (not (has "/etc/granary/keys/redis-password" $keyFiles)) }}
        - name: GRANARY_REDIS_PASSWORD
          valueFrom:
            secretKeyRef: {name: {{ $.Values.secrets.keys }}, key: redis-password}
        {{- end }}
        {{- if and $.Values.qdrant.enabled (not (has "/etc/granary/keys/qdrant-api-key" $keyFiles)) }}
        - name: GRANARY_QDRANT_API_KEY
          valueFrom:
            secretKeyRef: {name: {{ $.Values.secrets.keys }}, key: qdrant-api-key}
        {{- end }}
        {{- /* The backup pod needs what the gateways get from variables, such as the database or a key. */}}
        {{- with ternary (concat ($.Values.gateway.env | default list) ($v.env | default list)) $v.env $isBackup }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        {{- if eq $role "gateway" }}
        - {name: api, containerPort: 8080}
        {{- end }}
        - {name: metrics, containerPort: 9464}
        - {name: gossip, containerPort: 7946}
        - {name: gossip-udp, containerPort: 7946, protocol: UDP}
        - {name: actors, containerPort: 7947}
      {{- if not $idles }}
      # The metrics port responds from startup, even while the node waits for its database.
      livenessProbe:
        httpGet: {path: /health, port: metrics, scheme: {{ include "granary.scheme" $ }}}
        initialDelaySeconds: 30
        periodSeconds: 10
        timeoutSeconds: 5
      readinessProbe:
        httpGet: {path: {{ ternary "/ready?for=reading" "/ready" (eq $role "gateway") | quote }}, port: {{ ternary "api" "metrics" (eq $role "gateway") }}, scheme: {{ include "granary.scheme" $ }}}
        initialDelaySeconds: 5
        periodSeconds: 5
        timeoutSeconds: 3
      {{- end }}
      resources:
        {{- toYaml $v.resources | nindent 8 }}
      securityContext:
        {{- include "granary.confined" $ | nindent 8 }}
      # No mount has a subPath, because Kubernetes would not update it when its Secret changes.
      volumeMounts:
        - {name: config, mountPath: /etc/granary/config, readOnly: true}
        - {name: keys, mountPath: /etc/granary/keys, readOnly: true}
        - {name: nodes, mountPath: /etc/granary/nodes, readOnly: true}
        {{- if $.Values.tls.secretName }}
        - {name: tls, mountPath: /etc/granary/tls, readOnly: true}
        {{- end }}
        {{- if include "granary.hasBucketKeys" $ }}
        - {name: bucket, mountPath: /etc/granary/bucket, readOnly: true}
        {{- end }}
        {{- if $hasCA }}
        - {name: ca, mountPath: /etc/granary/ca, readOnly: true}
        {{- end }}
        {{- if not $standalone }}
        - {name: store, mountPath: /etc/granary/store, readOnly: true}
        {{- end }}
        {{- if $backupKeys }}
        - {name: granary-backup-bucket, mountPath: /etc/granary/backup-bucket, readOnly: true}
        {{- end }}
        {{- if $backupVolume }}
        - {name: granary-backups, mountPath: /var/backups/granary}
        {{- end }}
        - {name: data, mountPath: /var/lib/granary}
        {{- with $.Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ include "granary.configName" $configKind }}}
    - name: keys
      secret:
        secretName: {{ $.Values.secrets.keys }}
        defaultMode: 0440
        items:
          {{- range $keyFiles }}
          - {key: {{ base . | quote }}, path: {{ base . | quote }}}
          {{- end }}
    - name: nodes
      secret: {secretName: {{ $.Values.secrets.nodes }}, defaultMode: 0440}
    {{- with $.Values.tls.secretName }}
    - name: tls
      secret: {secretName: {{ . }}, defaultMode: 0440}
    {{- end }}
    {{- if include "granary.hasBucketKeys" $ }}
    - name: bucket
      secret: {secretName: {{ required "bucket.existingSecret is required" $.Values.bucket.existingSecret }}, defaultMode: 0440}
    {{- end }}
    {{- if $hasCA }}
    {{- $items := list (dict "key" ($ca.key | default "ca.crt") "path" "ca.crt") | toJson }}
    - name: ca
      {{- if $ca.secretName }}
      secret: {secretName: {{ $ca.secretName }}, items: {{ $items }}}
      {{- else }}
      configMap: {name: {{ $ca.configMapName }}, items: {{ $items }}}
      {{- end }}
    {{- end }}
    {{- if $backupKeys }}
    - name: granary-backup-bucket
      secret: {secretName: {{ required "backup.bucket.existingSecret is required" $v.bucket.existingSecret }}, defaultMode: 0440}
    {{- end }}
    {{- if $backupVolume }}
    - name: granary-backups
      persistentVolumeClaim: {claimName: {{ $v.volume.existingClaim | default (printf "%s-backup" $name) }}}
    {{- end }}
    {{- if not $standalone }}
    - name: store
      secret:
        secretName: {{ include "granary.store" $ }}
        defaultMode: 0440
        items: [{key: {{ $.Values.postgres.existingSecretKey | quote }}, path: url}]
    {{- end }}
    {{- $taken := dict "config" true "keys" true "nodes" true "store" true "data" true "ca" $hasCA
      "tls" $.Values.tls.secretName "bucket" (include "granary.hasBucketKeys" $)
      "granary-backups" $backupVolume "granary-backup-bucket" $backupKeys }}
    {{- range $.Values.extraVolumes }}
    {{- $extra := toString .name }}
    {{- if get $taken $extra }}
    {{- fail (printf "extraVolumes: the pod already has a volume named %q; choose another name" $extra) }}
    {{- end }}
    {{- $_ := set $taken $extra true }}
    {{- end }}
    {{- with $.Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if not $volume }}
    - name: data
      emptyDir: {}
    {{- end }}
{{- end }}
