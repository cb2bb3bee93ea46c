{{/* The stewards derive all other names from this one. 52 characters leave room for the label with a pod's revision. */}}
{{- define "postroad.fullname" -}}
{{- ternary .Release.Name (printf "%s-postroad" .Release.Name) (contains "postroad" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "postroad.instanceLabels" -}}
app.kubernetes.io/name: postroad
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* A pod that is started only to leave has another component, so that neither the StatefulSet nor clients find it. */}}
{{- define "postroad.selectorLabels" -}}
{{ include "postroad.instanceLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "postroad.labels" -}}
{{ include "postroad.instanceLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "-" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | quote }}
{{- end }}

{{- define "postroad.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default (.Chart.AppVersion | replace "+" "-") }}
{{- end }}

{{- define "postroad.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{/* A message and its second copy should not share a machine. This is only a preference, so that small clusters work too. */}}
{{- define "postroad.spreading" -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    {{- range $key, $weight := dict "kubernetes.io/hostname" 100 "topology.kubernetes.io/zone" 50 }}
    - weight: {{ $weight }}
      podAffinityTerm:
        topologyKey: {{ $key }}
        labelSelector:
          matchLabels:
            {{- include "postroad.selectorLabels" $ | nindent 12 }}
    {{- end }}
{{- end }}

{{/* The names of all Secrets that the pods mount, as a JSON list. */}}
{{- define "postroad.secrets" -}}
{{- $name := include "postroad.fullname" . }}
{{- range append .Values.secrets .Values.tlsSecret }}
{{- if has . (list (printf "%s-organization" $name) (printf "%s-backup" $name)) }}
{{- fail (printf "the Secret %s controls the organisation, so the container that speaks SMTP must not mount it; take it out of secrets and tlsSecret" .) }}
{{- end }}
{{- end -}}
{{ append .Values.secrets .Values.tlsSecret | compact | uniq | sortAlpha | toJson }}
{{- end }}

{{- define "postroad.secretMounts" -}}
{{- range $i, $name := include "postroad.secrets" . | fromJsonArray }}
- name: secret-{{ $i }}
  mountPath: /run/secrets/postroad/{{ $name }}
  readOnly: true
{{- end }}
{{- end }}
