# The stewards write ca.crt into this ConfigMap, so that applications need no access to the Secret with the keys.
# The chart sets no data, so an upgrade leaves that key alone.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postroad.fullname" . }}-ca
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
