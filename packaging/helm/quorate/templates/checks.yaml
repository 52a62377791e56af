{{- /* This file creates nothing. It refuses values that would break the cluster. */}}
{{- $name := include "quorate.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "The name %s must begin with a letter, and have no dot and at most 52 characters. Choose another name for the release." $name) }}
{{- end }}
{{- if and .Values.backup.enabled (gt (len $name) 45) }}
  {{- fail (printf "With backup.enabled, the name %s must have at most 45 characters. Choose another name for the release." $name) }}
{{- end }}

{{- $folder := .Values.storage.directory }}
{{- $needsFolder := "A restore needs a data directory that no member has used. Set storage.directory to a new name, such as restored-1 or restored-2." }}
{{- if .Values.restore.enabled }}
  {{- if eq (empty .Values.restore.at) (empty .Values.restore.snapshot) }}
    {{- fail "Set either restore.at or restore.snapshot, and leave the other one empty." }}
  {{- end }}
  {{- if and (kindIs "string" .Values.restore.at) (not (regexMatch "^([0-9]*|[0-9-]{10}T[0-9:.]+(Z|[+-][0-9:]+))$" .Values.restore.at)) }}
    {{- fail "restore.at must be a fixed point in time: a revision, or a timestamp with a time zone, such as 2026-12-30T18:23:22Z." }}
  {{- end }}
  {{- if eq $folder "quorate" }}
    {{- fail $needsFolder }}
  {{- end }}
{{- end }}

{{- range .Values.extraArgs }}
  {{- if regexMatch "^--(name|data-dir|wal-dir|config-file|force-new-cluster|self-heal|initial-cluster.*|[a-z-]+-urls)(=|$)" . }}
    {{- fail (printf "Remove %s from extraArgs. The chart determines the members, their addresses and their directories." .) }}
  {{- end }}
{{- end }}

{{- /* `helm template` and `helm rollback` look nothing up. guard.yaml checks their replicas. */}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $members := int (dig "metadata" "annotations" "quorate/members" "0" .) }}
  {{- if lt (int $.Values.replicas) $members }}
    {{- fail (printf "The cluster has %d members. %s" $members (include "quorate.howToShrink" $)) }}
  {{- end }}
  {{- $oldFolder := dig "metadata" "annotations" "quorate/directory" $folder . }}
  {{- $wasRestoring := eq (dig "metadata" "annotations" "quorate/restoring" "" .) "true" }}
  {{- if and $.Values.restore.enabled (not $wasRestoring) (eq $folder $oldFolder) }}
    {{- fail $needsFolder }}
  {{- end }}
  {{- if and (not $.Values.restore.enabled) (ne $folder $oldFolder) }}
    {{- fail (printf "The data is in the directory %s, which only a restore changes. Set storage.directory=%s. To give up a restore, use `helm rollback`." $oldFolder $oldFolder) }}
  {{- end }}
{{- else }}
  {{- /* The volumes remain after `helm uninstall`. */}}
  {{- range untilStep 6 (int (sub .Values.replicas 1)) -1 }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}
      {{- fail (printf "The claim data-%s-%d remains from a cluster with more members. Set replicas=%d, or delete the claim if you have removed its member." $name . (add1 .)) }}
    {{- end }}
  {{- end }}
{{- end }}
