{{- $name := include "postroad.fullname" . }}
{{- $annotations := dict "kubectl.kubernetes.io/default-container" "postroad" }}
{{- /* The console reads its names only at its start. */}}
{{- with .Values.ingress.host }}{{ $_ := set $annotations "postroad/console-name" . }}{{ end }}
{{- $security := include "postroad.podSecurity" . | fromYaml }}
{{- $lowPorts := dict "name" "net.ipv4.ip_unprivileged_port_start" "value" "25" }}
{{- $sysctls := $security.sysctls | default list }}
{{- if not (contains $lowPorts.name (toJson $sysctls)) }}{{ $_ := set $security "sysctls" (append $sysctls $lowPorts) }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # A pod with an empty volume needs the others, so none may wait for it.
  podManagementPolicy: Parallel
  # The member of etcd and the second copies catch up before the next pod stops.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "postroad.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "postroad.podLabels" (list . (include "postroad.selectorLabels" .)) | nindent 8 }}
      annotations:
        {{- include "postroad.podAnnotations" (list . $annotations) | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "postroad.podSettings" . | nindent 6 }}
      # A surplus pod has 100 seconds to leave, and its node then has 75 to stop. Other pods stop after 12.
      terminationGracePeriodSeconds: 180
      affinity:
        {{- .Values.affinity | default (include "postroad.spreading" . | fromYaml) | toYaml | nindent 8 }}
      securityContext:
        {{- toYaml $security | nindent 8 }}
      containers:
        # This container speaks SMTP, so it gets neither the CA's key nor a token for Kubernetes.
        - name: postroad
          image: {{ include "postroad.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [steward, node]
          # A container's first process ignores SIGTERM until it has installed its handlers. Without this pause, a pod that
          # is deleted during its start could run on for the whole grace period.
          lifecycle:
            preStop: {sleep: {seconds: 2}}
          {{- with .Values.extraEnv }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: smtp, containerPort: 25}
            - {name: submission, containerPort: 587}
            - {name: api, containerPort: 8587}
            - {name: metrics, containerPort: 9691}
            - {name: console, containerPort: 9692}
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          # Ready means that the node would accept a message now. That depends neither on etcd nor on the smart host.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            # The node ignores SIGTERM while its steward runs, so there is nothing to wait for.
            terminationGracePeriodSeconds: 1
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- include "postroad.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postroad, subPath: node}
            - {name: node-files, mountPath: /etc/postroad, readOnly: true}
            - {name: node-socket, mountPath: /run/postroad}
            {{- with include "postroad.secretMounts" . | trim }}{{ . | nindent 12 }}{{ end }}
        # This container has no probes, because its trouble must not take the pod out of the Service. Doctor reports it.
        - name: steward
          image: {{ include "postroad.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [steward]
          lifecycle:
            preStop: {sleep: {seconds: 2}}
          env:
            - {name: POSTROAD_CONFIG, value: /run/postroad/contexts.yaml}
          resources:
            {{- include "postroad.resources" (list . "steward") | nindent 12 }}
          securityContext:
            {{- include "postroad.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postroad-etcd, subPath: steward}
            - {name: node-files, mountPath: /etc/postroad}
            - {name: steward-files, mountPath: /run/postroad}
            - {name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- with include "postroad.secretMounts" . | trim }}{{ . | nindent 12 }}{{ end }}
      volumes:
        # Keys stay in memory, so a lost volume has none.
        - name: node-files
          emptyDir: {medium: Memory}
        - name: node-socket
          emptyDir: {medium: Memory}
        - name: steward-files
          emptyDir: {medium: Memory}
        - name: token
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        {{- range $i, $secret := include "postroad.secrets" . | fromJsonArray }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ $secret | quote }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
