{{- $name := include "quorate.name" . }}
{{- $domain := include "quorate.domain" . }}
{{- $scheme := include "quorate.scheme" . }}
{{- $tls := eq $scheme "https" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    quorate/members: {{ quote .Values.replicas }}
spec:
  replicas: {{ ternary 0 .Values.replicas .Values.restore.enabled }}
  serviceName: {{ $name }}-peers
  # The first pod cannot become ready alone. An update still restarts one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "quorate.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "quorate.labels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "quorate.labels" . | nindent 20 }}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.container" . | nindent 10 }}
          command:
            - quorate
            - serve
            - --name=$(POD)
            - --data-dir=/data/{{ .Values.storage.directory }}
            # With an empty volume, the member founds the cluster, joins it, or replaces itself.
            - --self-heal
            {{- if ne .Values.storage.directory "quorate" }}
            # Only a restore creates this cluster. The token keeps empty members out of the old one.
            - --initial-cluster-state=existing
            - --initial-cluster-token={{ .Values.storage.directory }}
            {{- end }}
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ $scheme }}://$(POD).{{ $domain }}:2379
            - --initial-advertise-peer-urls=https://$(POD).{{ $domain }}:2380
            - --peer-cert-file=/peer-tls/tls.crt
            - --peer-key-file=/peer-tls/tls.key
            - --peer-trusted-ca-file=/peer-tls/ca.crt
            - --peer-client-cert-auth
            # The members share one certificate. This name distinguishes it from others of its CA.
            - --peer-cert-allowed-hostname={{ $name }}-0.{{ $domain }}
            # DNS learns the new address of a pod only after a delay.
            - --peer-skip-client-san-verification
            {{- if $tls }}
            - --cert-file=/tls/tls.crt
            - --key-file=/tls/tls.key
            {{- if .Values.tls.requireClientCertificate }}
            - --trusted-ca-file=/tls/ca.crt
            - --client-cert-auth
            {{- end }}
            {{- end }}
            {{- if .Values.auth.secretName }}
            - --root-password-file=/auth/password
            {{- end }}
            # An hour of history lets watches and the recorder resume after a restart.
            - --auto-compaction-retention=1h
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: {name: {{ $name }}}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- $resources := .Values.resources | default dict }}
            {{- if and ($resources.requests).memory (not ($resources.limits).memory) }}
            # A member finds a memory limit by itself, but not a request.
            - name: QUORATE_MEMORY_BUDGET
              valueFrom:
                resourceFieldRef: {resource: requests.memory, divisor: "1"}
            {{- end }}
            # With the following variables, `kubectl exec POD -- etcdctl` needs no flags.
            {{- if $tls }}
            - {name: ETCDCTL_ENDPOINTS, value: "https://$(POD).{{ $domain }}:2379"}
            {{- end }}
            {{- include "quorate.credentials" . | indent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # Only the readiness depends on a majority, because a restart cannot bring a majority back.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 8
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peer-tls, mountPath: /peer-tls, readOnly: true}
            {{- if $tls }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- if .Values.auth.secretName }}
            - {name: auth, mountPath: /auth, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      # 288 is the mode 0440, with which other users cannot read the secrets.
      volumes:
        - name: peer-tls
          secret:
            secretName: {{ .Values.tls.peerSecretName | default (printf "%s-peer-tls" $name) | quote }}
            defaultMode: 288
        {{- if $tls }}
        - name: tls
          secret:
            secretName: {{ .Values.tls.secretName | default (printf "%s-server-tls" $name) | quote }}
            defaultMode: 288
        {{- end }}
        {{- with .Values.auth.secretName }}
        - name: auth
          secret:
            secretName: {{ quote . }}
            items: [{key: {{ quote $.Values.auth.secretKey }}, path: password}]
            defaultMode: 288
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec: {{- include "quorate.claim" .Values.storage | nindent 8 }}
