{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.labels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # The members need the client port for `etcdctl --cluster`.
    - ports: [{port: 2379}, {port: 2380}]
      from:
        - podSelector:
            matchLabels: {{- include "quorate.labels" . | nindent 14 }}
    {{- if .Values.backup.enabled }}
    - ports: [{port: 2379}]
      from:
        - podSelector:
            matchLabels: {{- include "quorate.backupLabels" . | nindent 14 }}
    {{- end }}
    {{- /* A rule with an empty list would permit all sources. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 2379}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    - ports: [{port: 2381}]
      from: {{ toJson . }}
    {{- end }}
  egress:
    - ports: [{port: 2379}, {port: 2380}]
      to:
        - podSelector:
            matchLabels: {{- include "quorate.labels" . | nindent 14 }}
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
{{- if .Values.backup.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "quorate.name" . }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.backupLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "quorate.backupLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  {{- with .Values.networkPolicy.metrics }}
  ingress:
    - ports: [{port: 2381}]
      from: {{ toJson . }}
  {{- end }}
  egress:
    - ports: [{port: 2379}]
      to:
        - podSelector:
            matchLabels: {{- include "quorate.labels" . | nindent 14 }}
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
{{- end }}
{{- end }}
