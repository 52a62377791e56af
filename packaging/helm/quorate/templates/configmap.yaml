{{- $name := include "quorate.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
  {{- $pod := printf "%s-%d" $name . }}
  {{- $url := printf "%s://%s.%s:2380" (include "quorate.scheme" $) $pod (include "quorate.domain" $) }}
  {{- $members = append $members (printf "%s=%s" $pod $url) }}
{{- end -}}
# These settings are not in the StatefulSet, so that adding or replacing a member restarts no other.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  ETCD_INITIAL_CLUSTER: {{ join "," $members }}
  ETCD_INITIAL_CLUSTER_STATE: {{ if .Values.initialReplicas }}existing{{ else }}new{{ end }}
