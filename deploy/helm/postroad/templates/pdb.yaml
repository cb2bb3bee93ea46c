# Two pods may be the majority of etcd, or hold a message and its second copy.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "postroad.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "postroad.selectorLabels" . | nindent 6 }}
