{{/* Returns the name of the StatefulSet and of the service for clients. */}}
{{- define "quorate.name" -}}
{{ .Release.Name }}{{ if not (contains .Chart.Name .Release.Name) }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{/* Returns the domain in which each pod has its host name. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "quorate.scheme" -}}
http{{ if .Values.tls.secretName }}s{{ end }}
{{- end }}

{{- define "quorate.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "quorate.initialReplicas" -}}
{{ .Values.initialReplicas | default .Values.replicas }}
{{- end }}
