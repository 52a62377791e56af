{{/* Returns the name of the StatefulSet and of the service for clients. */}}
{{- define "quorate.name" -}}
{{ .Release.Name }}{{ if not (contains .Chart.Name .Release.Name) }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{/* Returns the domain in which each pod has its host name. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{/* Returns the scheme of the client port. */}}
{{- define "quorate.scheme" -}}
http{{ if or .Values.tls.enabled .Values.tls.secretName }}s{{ end }}
{{- end }}

{{- define "quorate.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Returns the rest of the message that refuses fewer replicas than members. */}}
{{- define "quorate.howToShrink" -}}
Fewer pods could cost the majority. Remove the members first (etcdctl member remove), and confirm that with `kubectl -n {{ .Release.Namespace }} annotate statefulset,configmap {{ include "quorate.name" . }} quorate/members-`. See docs/server/helm.md.
{{- end }}
