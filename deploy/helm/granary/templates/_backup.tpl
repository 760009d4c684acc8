{{/* Not empty if the chart runs a pod for backups. */}}
{{- define "granary.hasBackups" -}}
{{- if or (include "granary.hasBackupVolume" .) ((.Values.backup).bucket).name }}true{{ end }}
{{- end }}

{{- define "granary.hasBackupVolume" -}}
{{- with (.Values.backup).volume }}{{ if or .enabled .existingClaim }}true{{ end }}{{ end }}
{{- end }}

{{/* Not empty if the backups' bucket has an access key of its own. */}}
{{- define "granary.hasBackupKeys" -}}
{{- with (.Values.backup).bucket }}
{{- if and .name .url (eq (.credentials | default "keys") "keys") }}true{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if PostgreSQL is backed up by other means. */}}
{{- define "granary.hasExternalBackups" -}}
{{- $byOperator := and (include "granary.hasPostgresOperator" .) (or .Values.postgres.backup (.Values.postgres.barmanCloud).configuration) }}
{{- if or (.Values.backup).external $byOperator }}true{{ end }}
{{- end }}

{{/* The settings of the server's `backup` section that say where the backups go. */}}
{{- define "granary.backupLocation" -}}
{{- if include "granary.hasBackupVolume" . }}
directory: /var/backups/granary/backups
{{- else }}
{{- with .Values.backup.bucket }}
directory: {{ printf "s3://%s/%s" .name (.prefix | default "") | trimSuffix "/" | quote }}
{{- end }}
{{- if include "granary.hasBackupKeys" . }}
access_key_id_file: /etc/granary/backup-bucket/access-key-id
secret_access_key_file: /etc/granary/backup-bucket/secret-access-key
{{- end }}
{{- end }}
{{- end }}

{{/* Fails for values that would leave backups somewhere else than the operator expects. */}}
{{- define "granary.checkBackups" -}}
{{- $bucket := (.Values.backup).bucket | default dict }}
{{- if and (include "granary.hasBackupVolume" .) $bucket.name }}
{{- fail "set only one of backup.volume and backup.bucket" }}
{{- end }}
{{- if and (or $bucket.url $bucket.existingSecret) (not $bucket.name) }}
{{- fail "backup.bucket.name is required" }}
{{- end }}
{{- if and $bucket.name (not $bucket.url) (or $bucket.existingSecret (not .Values.bucket.url)) }}
{{- fail "backup.bucket.url is required, unless the backups use the store and the key of `bucket`" }}
{{- end }}
{{- if and (include "granary.hasBackups" .) ((.Values.config).backup).directory }}
{{- fail "backup.volume and backup.bucket replace config.backup.directory: set that to null" }}
{{- end }}
{{- if and (.Values.backup).restoring (not (include "granary.hasBackups" .)) }}
{{- fail "backup.restoring needs backup.volume or backup.bucket: set it to where the backups are" }}
{{- end }}
{{- end }}
