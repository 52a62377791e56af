{{- if .Values.backup.enabled }}
{{- $name := include "quorate.name" . }}
{{- $scheme := include "quorate.scheme" . }}
{{- $tls := eq $scheme "https" }}
{{- $endpoints := list }}
{{- range until (int .Values.replicas) }}
  {{- $endpoints = append $endpoints (printf "%s://%s-%d.%s:2379" $scheme $name . (include "quorate.domain" $)) }}
{{- end -}}
# Unlike a Deployment, a StatefulSet never runs two recorders, and its claim outlives the release.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.backupLabels" . | nindent 4 }}
spec:
  # A restore needs the volume, possibly on another node.
  replicas: {{ ternary 0 1 .Values.restore.enabled }}
  serviceName: {{ $name }}-backup
  # With this policy, an update also replaces a pod that fails to start.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "quorate.backupLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.backupLabels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "quorate.labels" . | nindent 20 }}
      containers:
        # It has no probes, because operators need this pod most while the cluster is down.
        - name: recorder
          {{- include "quorate.container" . | nindent 10 }}
          command:
            - quorate
            - backup
            - run
            - /backup/quorate
            - --retention={{ .Values.backup.retention }}
            - --listen-metrics=0.0.0.0:2381
            {{- range .Values.backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          # `kubectl exec POD -- quorate backup` uses these variables, too.
          env:
            # The recorder gets the address of each member, so that it can leave one that is cut off.
            - {name: ETCDCTL_ENDPOINTS, value: {{ join "," $endpoints | quote }}}
            {{- include "quorate.credentials" . | indent 12 }}
          ports:
            - {name: metrics, containerPort: 2381}
          resources: {{ toJson .Values.backup.resources }}
          volumeMounts:
            - {name: data, mountPath: /backup}
            - {name: tmp, mountPath: /tmp}
            {{- if $tls }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- if $tls }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName | default (printf "%s-client-tls" $name) | quote }}
            defaultMode: 288
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec: {{- include "quorate.claim" .Values.backup | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.backupLabels" . | nindent 4 }}
spec:
  clusterIP: None
  selector: {{- include "quorate.backupLabels" . | nindent 4 }}
  ports:
    - {name: metrics, port: 2381, targetPort: metrics}
{{- end }}
