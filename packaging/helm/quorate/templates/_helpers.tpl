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

{{/* Returns the labels of the recorder. The services and the budget of the members do not select them. */}}
{{- define "quorate.backupLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-backup
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Returns the settings that all pods share. */}}
{{- define "quorate.pod" -}}
automountServiceAccountToken: false
# The program would take the variables of a service named quorate or etcd for its settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
priorityClassName: {{ toJson .Values.priorityClassName }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{/* Returns the settings that all containers share. */}}
{{- define "quorate.container" -}}
{{- $repository := required "Set image.repository to the repository to which you have copied the image." .Values.image.repository -}}
image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Returns the variables with which a client logs in, and finds the certificate in /tls. */}}
{{- define "quorate.credentials" -}}
{{- if eq (include "quorate.scheme" .) "https" }}
- {name: ETCDCTL_CACERT, value: /tls/ca.crt}
- {name: ETCDCTL_CERT, value: /tls/tls.crt}
- {name: ETCDCTL_KEY, value: /tls/tls.key}
{{- end }}
{{- with .Values.auth.secretName }}
- {name: ETCDCTL_USER, value: root}
- name: ETCDCTL_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: {{ quote $.Values.auth.secretKey }}}
{{- end }}
{{- end }}

{{/* Returns the `spec` of a claim. The argument has the fields `size` and `className`. */}}
{{- define "quorate.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* Returns the rest of the message that refuses fewer replicas than members. */}}
{{- define "quorate.howToShrink" -}}
Fewer pods could cost the majority. Remove the members first (etcdctl member remove), and confirm that with `kubectl -n {{ .Release.Namespace }} annotate statefulset,configmap {{ include "quorate.name" . }} quorate/members-`. See docs/server/helm.md.
{{- end }}
