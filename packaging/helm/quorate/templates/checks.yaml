{{- /* This file creates nothing. It refuses values that would break the cluster. */}}
{{- $name := include "quorate.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "The name %s must begin with a letter, and have no dot and at most 52 characters. Choose another name for the release." $name) }}
{{- end }}

{{- range .Values.extraArgs }}
  {{- if regexMatch "^--(name|data-dir|wal-dir|config-file|force-new-cluster|initial-cluster.*|[a-z-]+-urls)(=|$)" . }}
    {{- fail (printf "Remove %s from extraArgs. The chart determines the members, their addresses and their directories." .) }}
  {{- end }}
{{- end }}

{{- /* The volumes remain after `helm uninstall`, so these checks also protect a later installation. */}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) }}
{{- with dig "metadata" "annotations" "quorate/initial-replicas" "" $claim }}
  {{- if ne . (include "quorate.initialReplicas" $) }}
    {{- fail (printf "The volumes belong to a cluster that began with replicas=%s. To resize it, set initialReplicas=%s, and follow docs/server/kubernetes.md." . .) }}
  {{- end }}
{{- end }}
{{- with dig "metadata" "annotations" "quorate/scheme" "" $claim }}
  {{- if ne . (include "quorate.scheme" $) }}
    {{- fail (printf "The volumes belong to a cluster that uses %s. Keep tls.secretName as it was, or restore a backup into a new release." .) }}
  {{- end }}
{{- end }}

{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $members := len (splitList "," .data.ETCD_INITIAL_CLUSTER) }}
  {{- if gt (max (sub $.Values.replicas $members) (sub $members $.Values.replicas)) 1 }}
    {{- fail (printf "The release has replicas=%d. Add or remove one member at a time, as in docs/server/kubernetes.md." $members) }}
  {{- end }}
{{- end }}
