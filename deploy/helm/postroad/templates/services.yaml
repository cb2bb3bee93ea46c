{{- $name := include "postroad.fullname" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  # Otherwise every outside client would come from an address of the cluster, which may be allowed to relay.
  externalTrafficPolicy: Local
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  {{- if ne $.Values.service.type "LoadBalancer" }}
  {{- fail "service.loadBalancerSourceRanges restricts only a load balancer; set service.type to LoadBalancer, or leave the ranges out" }}
  {{- end }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "postroad.selectorLabels" . | nindent 4 }}
  ports:
    - {name: smtp, port: 25, targetPort: smtp}
    - {name: submission, port: 587, targetPort: submission}
    - {name: api, port: 8587, targetPort: api, appProtocol: https}
---
# The console has a Service of its own, so that a load balancer for mail does not publish it.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  # Some ingress controllers read here how to reach the pods.
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  # A session lives on one pod.
  sessionAffinity: ClientIP
  selector:
    {{- include "postroad.selectorLabels" . | nindent 4 }}
  ports:
    - {name: console, port: 9692, targetPort: console, appProtocol: https}
---
# This Service gives the pods their names. They must find each other before they are ready, and while they leave.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "postroad.instanceLabels" . | nindent 4 }}
  ports:
    - {name: metrics, port: 9691, targetPort: metrics}
