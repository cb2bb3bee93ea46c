{{- $name := include "postroad.fullname" . -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.podLabels" (list . (printf "%s\napp.kubernetes.io/component: test" (include "postroad.labels" .))) | nindent 4 }}
  annotations:
    # The pod stays until the next test, because `helm test --logs` reads its log afterwards.
    {{- include "postroad.podAnnotations" (list . (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation")) | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "postroad.podSettings" . | nindent 2 }}
  affinity:
    {{- include "postroad.nodeAffinity" . | nindent 4 }}
  securityContext:
    {{- include "postroad.podSecurity" . | nindent 4 }}
  containers:
    # The test sends no mail, and works whether or not the pod may relay.
    - name: test
      image: {{ .Values.testImage | quote }}
      imagePullPolicy: IfNotPresent
      command:
        - /bin/sh
        - -euc
        - |
          {{- range until (int .Values.replicas) }}
          echo 'Does {{ $name }}-{{ . }} take mail?'
          timeout 30 wget -q -O - http://{{ $name }}-{{ . }}.{{ $name }}-nodes:9691/readyz
          {{- end }}
          echo 'Does the Service {{ $name }} answer SMTP?'
          { sleep 3; printf 'QUIT\r\n'; } | timeout 30 nc {{ $name }} 587 | grep '^220 '
      resources:
        {{- include "postroad.resources" (list . "test") | nindent 8 }}
      securityContext:
        {{- include "postroad.containerSecurity" . | nindent 8 }}
