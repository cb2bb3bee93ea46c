{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "postroad.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "postroad.instanceLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # These are the nodes, a pod that is started only to leave, the check and the test.
    - from:
        - podSelector:
            matchLabels:
              {{- include "postroad.instanceLabels" . | nindent 14 }}
    {{- range $clients, $ports := dict "mailFrom" (list 25 587 8587) "consoleFrom" (list 9692) "metricsFrom" (list 9691) }}
    - ports:
        {{- range $ports }}
        - {port: {{ . }}, protocol: TCP}
        {{- end }}
      {{- with get $policy $clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
