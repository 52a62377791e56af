{{- /*
Creates one secret for each entry of `hosts`, which maps the secret's name to the host names of its
certificate. A new CA signs these certificates, and its key is not stored. If all the secrets exist,
they are kept. The certificates are valid for 100 years, because no process renews them.
*/}}
{{- define "quorate.certificates" }}
{{- $days := 36500 }}
{{- $secrets := dict }}
{{- range $name, $_ := .hosts }}
  {{- with lookup "v1" "Secret" $.root.Release.Namespace $name }}
    {{- $_ := set $secrets $name .data }}
  {{- end }}
{{- end }}
{{- if ne (len $secrets) (len .hosts) }}
  {{- $ca := genCA .authority $days }}
  {{- range $name, $hosts := .hosts }}
    {{- $new := genSignedCert $name nil $hosts $days $ca }}
    {{- $_ := set $secrets $name (dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key)) }}
  {{- end }}
{{- end }}
{{- range $name, $data := $secrets }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $name }}
  namespace: {{ $.root.Release.Namespace | quote }}
  labels: {{- include "quorate.labels" $.root | nindent 4 }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
{{- end }}

{{- $name := include "quorate.name" . }}
{{- $pods := printf "*.%s" (include "quorate.domain" .) }}
{{- if not .Values.tls.peerSecretName }}
  {{- $hosts := dict (printf "%s-peer-tls" $name) (list $pods) }}
  {{- include "quorate.certificates" (dict "root" . "authority" "Quorate members" "hosts" $hosts) }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.secretName) }}
  {{- $service := printf "%s.%s" $name .Release.Namespace }}
  {{- $names := list "localhost" $name $service }}
  {{- range list (printf "%s.svc" $service) $pods }}
    {{- $names = concat $names (list . (printf "%s.%s" . $.Values.clusterDomain)) }}
  {{- end }}
  {{- $hosts := dict (printf "%s-server-tls" $name) $names (printf "%s-client-tls" $name) list }}
  {{- include "quorate.certificates" (dict "root" . "authority" "Quorate clients" "hosts" $hosts) }}
{{- end }}
