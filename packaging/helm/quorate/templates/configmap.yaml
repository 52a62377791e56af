{{- $name := include "quorate.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
  {{- $pod := printf "%s-%d" $name . }}
  {{- $members = append $members (printf "%s=https://%s.%s:2380" $pod $pod (include "quorate.domain" $)) }}
{{- end -}}
# These settings are not in the StatefulSet, so that changing them restarts no member.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    quorate/members: {{ quote .Values.replicas }}
    quorate/directory: {{ quote .Values.storage.directory }}
    quorate/restoring: {{ quote .Values.restore.enabled }}
data:
  ETCD_INITIAL_CLUSTER: {{ join "," $members }}
  {{- if eq .Values.storage.directory "quorate" }}
  ETCD_INITIAL_CLUSTER_STATE: {{ .Values.initialClusterState | default "new" }}
  {{- end }}
