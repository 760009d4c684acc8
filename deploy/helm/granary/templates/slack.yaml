{{- if and (.Values.slack).enabled (not (.Values.backup).restoring) }}
{{- $name := include "granary.name" . }}
{{- with .Values.slack }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-slack
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "granary.labels" (list $ "slack") | nindent 4 }}
spec:
  # Two bots could both answer an event that Slack repeats.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "granary.selector" (list $ "slack") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "granary.labels" (list $ "slack") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
        {{- $ids := $.Values.podSecurityContext | default (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
        {{- with omit $ids "runAsNonRoot" "seccompProfile" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: slack
          image: {{ include "granary.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - slack
            - --server={{ .server | default (printf "%s://%s:%v" (include "granary.scheme" $ | lower) $name $.Values.service.port) }}
            - --public-url={{ required "slack.publicURL must be the address at which users open Granary" .publicURL }}
            - --token-file=/etc/granary/slack/api-key
            - --bot-token-file=/etc/granary/slack/bot-token
            - --app-token-file=/etc/granary/slack/app-token
            {{- range $id, $knowledgeBases := .channels }}
            - --channel={{ $id }}={{ join "," $knowledgeBases }}
            {{- end }}
          {{- if .caSecret }}
          env:
            - {name: SSL_CERT_DIR, value: "/etc/ssl/certs:/etc/granary/ca"}
          {{- end }}
          resources:
            {{- toYaml .resources | nindent 12 }}
          securityContext:
            {{- include "granary.confined" $ | nindent 12 }}
          volumeMounts:
            - {name: slack, mountPath: /etc/granary/slack, readOnly: true}
            {{- if .caSecret }}
            - {name: ca, mountPath: /etc/granary/ca, readOnly: true}
            {{- end }}
      volumes:
        - name: slack
          secret: {secretName: {{ .secretName | default "granary-slack" }}, defaultMode: 0440}
        {{- with .caSecret }}
        - name: ca
          secret: {secretName: {{ . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
{{- end }}
{{- end }}
