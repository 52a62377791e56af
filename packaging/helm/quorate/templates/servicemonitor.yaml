{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "quorate.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  # Only the headless service has the port `metrics`. It also lists the pods that are not ready.
  selector:
    matchLabels: {{- include "quorate.labels" . | nindent 6 }}
  endpoints:
    - port: metrics
      relabelings:
        # Quorate's alerts expect one job for each cluster, with a name that begins with "quorate".
        - {action: replace, targetLabel: job, replacement: "quorate/{{ .Release.Namespace }}/{{ .Release.Name }}"}
        # A pod keeps its name, but not its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- if .Values.backup.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (include "quorate.backupLabels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels: {{- include "quorate.backupLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      relabelings:
        # In the job of the cluster, the alerts would count the recorder as a member.
        - {action: replace, targetLabel: job, replacement: "backup-quorate/{{ .Release.Namespace }}/{{ .Release.Name }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- end }}
