{{- $name := include "postroad.fullname" . -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    # The pod stays until the next test, because `helm test --logs` reads its log afterwards.
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- with pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    seccompProfile:
      type: RuntimeDefault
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
        requests: {cpu: 10m, memory: 16Mi}
        limits: {memory: 64Mi}
      securityContext:
        {{- include "postroad.containerSecurity" . | nindent 8 }}
