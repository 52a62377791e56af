{{- $name := include "quorate.name" . }}
{{- $domain := include "quorate.domain" . }}
{{- $scheme := include "quorate.scheme" . }}
{{- $tls := eq $scheme "https" }}
{{- $repository := required "Set image.repository to the repository to which you have copied the image." .Values.image.repository -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    quorate/members: {{ quote .Values.replicas }}
spec:
  replicas: {{ .Values.replicas }}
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
      automountServiceAccountToken: false
      # The server would take the variables of a service named quorate or etcd for its settings.
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      priorityClassName: {{ toJson .Values.priorityClassName }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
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
          image: "{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          command:
            - quorate
            - serve
            - --name=$(POD)
            - --data-dir=/data/{{ .Values.storage.folder }}
            # With an empty volume, the member founds the cluster, joins it, or replaces itself.
            - --self-heal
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
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: {name: {{ $name }}}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # With the following variables, `kubectl exec POD -- etcdctl` needs no flags.
            {{- if $tls }}
            - {name: ETCDCTL_ENDPOINTS, value: "https://$(POD).{{ $domain }}:2379"}
            - {name: ETCDCTL_CACERT, value: /tls/ca.crt}
            - {name: ETCDCTL_CERT, value: /tls/tls.crt}
            - {name: ETCDCTL_KEY, value: /tls/tls.key}
            {{- end }}
            {{- with .Values.auth.secretName }}
            - {name: ETCDCTL_USER, value: root}
            - name: ETCDCTL_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: {{ quote $.Values.auth.secretKey }}}
            {{- end }}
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
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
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
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
