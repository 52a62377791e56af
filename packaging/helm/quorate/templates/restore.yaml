{{- /*
While `restore.enabled` is set, no member runs, and a Job restores the backup into the volume of the
first member, as a cluster of one. The other members join it when the setting is turned off.

So a release with running members contains nothing that could restore again. A hook or an init
container would: Argo CD runs hooks at each sync, and a pod cannot tell a new volume from a lost one.
*/}}
{{- if .Values.restore.enabled }}
{{- $name := include "quorate.name" . }}
{{- $restore := .Values.restore }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name)) }}
# The StatefulSet finds this claim by its name. It must remain when the Job is deleted.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec: {{- include "quorate.claim" .Values.storage | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job cannot be changed, so corrected values need a new one.
  name: {{ trunc 45 $name }}-restore-{{ toJson .Values | sha256sum | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: &labels
    app.kubernetes.io/name: {{ .Chart.Name }}-restore
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: *labels
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- with $restore.at }}
      initContainers:
        - name: replay
          {{- include "quorate.container" $ | nindent 10 }}
          command:
            - quorate
            - backup
            - restore
            - /backup/quorate
            - /tmp/snapshot.db
            {{- /* Helm would print a large number with an exponent. */}}
            - --at={{ if kindIs "string" . }}{{ . }}{{ else }}{{ int64 . }}{{ end }}
            {{- with $restore.history }}
            - {{ printf "--history=%s" . | quote }}
            {{- end }}
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: backup, mountPath: /backup, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      {{- end }}
      containers:
        - name: restore
          {{- include "quorate.container" . | nindent 10 }}
          command:
            - quorate
            - snapshot
            - restore
            {{- with $restore.snapshot }}
            - {{ printf "/backup/%s" . | quote }}
            - --bump-revision=1000000000
            - --mark-compacted
            {{- else }}
            # `quorate backup restore` has raised the revision, and marked it as compacted.
            - /tmp/snapshot.db
            {{- end }}
            - --data-dir=/data/{{ .Values.storage.directory }}
            - --name={{ $name }}-0
            - --initial-advertise-peer-urls=https://{{ $name }}-0.{{ include "quorate.domain" . }}:2380
            - --initial-cluster-token={{ .Values.storage.directory }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: backup, mountPath: /backup, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: data, mountPath: /data}
      volumes:
        - name: backup
          persistentVolumeClaim: {claimName: {{ $restore.claim | default (printf "data-%s-backup-0" $name) | quote }}}
        - {name: tmp, emptyDir: {}}
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-0}}
{{- end }}
