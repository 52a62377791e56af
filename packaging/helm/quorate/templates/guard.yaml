{{- if and .Values.guardReplicas (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "quorate.name" . }}
{{- $policy := printf "%s.%s.replicas" $name .Release.Namespace -}}
# Refuses fewer pods than members, whichever tool asks for them. Zero pods are permitted: they stop
# the cluster on purpose. The annotation quorate/members holds the number of members, and an
# operator deletes it after removing members.
#
# The ConfigMap is guarded as well, because a refused rollback must not shorten its list. Members
# with empty volumes bootstrap a new cluster if all members in this list are empty.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: ["", apps]
        apiVersions: [v1]
        resources: [configmaps, statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
        operations: [UPDATE]
  variables:
    - name: wanted
      expression: >-
        request.kind.kind == 'ConfigMap'
        ? int(object.metadata.?annotations[?'quorate/members'].orValue('0'))
        : dyn(object).spec.?replicas.orValue(0)
  validations:
    - expression: >-
        variables.wanted == 0 ||
        variables.wanted >= int(oldObject.metadata.?annotations[?'quorate/members'].orValue('0'))
      message: {{ printf "The cluster has more members. %s" (include "quorate.howToShrink" .) | quote }}
    # The object that `kubectl scale` changes has no annotations.
    - expression: >-
        request.kind.kind != 'Scale' || variables.wanted == 0 ||
        (variables.wanted == {{ .Values.replicas }} && variables.wanted >= dyn(oldObject).spec.?replicas.orValue(0))
      message: Change the value `replicas` of the Helm release instead, which also changes the list of members. See docs/server/helm.md.
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
