{{- $_ := required "domain is required: your mail domain, such as example.com" .Values.domain }}
{{- $_ := required "hostname is required: the public name of the relay, such as relay.example.com" .Values.hostname }}
{{- $_ := required "admin is required: the user name of the administrator, such as ada" .Values.admin }}
{{- $settings := pick .Values "domain" "hostname" "admin" "provider" "smartHost" "sender" "providerUser" "providerTenant" "providerClientId" "providerRegion" "providerSecretFile" "relayNetworks" "channel" "channelTo" "channelUrlFile" "tlsSecret" }}
{{- $_ := set $settings "consoleNames" (list .Values.ingress.host | compact) -}}
# The stewards read this from the API server, so that all of them see the same version, and a change restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "postroad.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "postroad.labels" . | nindent 4 }}
data:
  settings.yaml: |
    {{- toYaml $settings | nindent 4 }}
  objects.yaml: |
    {{- range .Values.objects }}
    ---
    {{- toYaml . | nindent 4 }}
    {{- end }}
