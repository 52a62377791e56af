{{- /* This file creates nothing. It refuses values that would break the cluster. */}}
{{- $name := include "quorate.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "The name %s must begin with a letter, and have no dot and at most 52 characters. Choose another name for the release." $name) }}
{{- end }}

{{- range .Values.extraArgs }}
  {{- if regexMatch "^--(name|data-dir|wal-dir|config-file|force-new-cluster|self-heal|initial-cluster.*|[a-z-]+-urls)(=|$)" . }}
    {{- fail (printf "Remove %s from extraArgs. The chart determines the members, their addresses and their directories." .) }}
  {{- end }}
{{- end }}

{{- /* `helm template` and `helm rollback` look nothing up. guard.yaml covers them. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $members := int (dig "metadata" "annotations" "quorate/members" "0" .) }}
  {{- if lt (int $.Values.replicas) $members }}
    {{- fail (printf "The cluster has %d members. %s" $members (include "quorate.howToShrink" $)) }}
  {{- end }}
{{- else }}
  {{- /* The volumes remain after `helm uninstall`. */}}
  {{- range untilStep 6 (int (sub .Values.replicas 1)) -1 }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
      {{- fail (printf "The claim data-%s-%d remains from a cluster with more members. Set replicas=%d, or delete the claim if you have removed its member." $name . (add1 .)) }}
    {{- end }}
  {{- end }}
{{- end }}
