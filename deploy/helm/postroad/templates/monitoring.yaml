{{- if .Values.serviceMonitor.enabled }}
{{- $labels := merge (include "postroad.labels" . | fromYaml) .Values.serviceMonitor.labels }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "postroad.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  # The alerts look for the job "postroad", which is the value of this label.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "postroad.instanceLabels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: metrics
      # The default is the pod's address, which changes at each start and would reset the timers of the alerts.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "postroad.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- toYaml $labels | nindent 4 }}
spec:
  {{- /* In the source code, this file is a link to deploy/monitoring/alerts.yml. */}}
  {{- .Files.Get "files/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
