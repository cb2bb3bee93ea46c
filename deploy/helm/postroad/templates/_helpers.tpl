{{/*
With --reuse-values, Helm takes the defaults of the installed chart in place of values.yaml. So each value
that came after 0.6.0 may be absent, and the templates have its default too.
*/}}

{{/* The stewards derive all other names from this one. 52 characters leave room for the label with a pod's revision. */}}
{{- define "postroad.fullname" -}}
{{- .Values.fullnameOverride | default (include "postroad.defaultName" .) -}}
{{- end }}

{{- define "postroad.defaultName" -}}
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

{{- define "postroad.tag" -}}
{{ .Values.image.tag | default (.Chart.AppVersion | replace "+" "-") }}
{{- end }}

{{- define "postroad.image" -}}
{{ .Values.image.repository }}{{ with .Values.image.digest }}@{{ . }}{{ else }}:{{ include "postroad.tag" . }}{{ end }}
{{- end }}

{{/* The labels of a pod. The argument is a list of the root and the chart's own labels, which no value replaces. */}}
{{- define "postroad.podLabels" -}}
{{- merge (last . | fromYaml) ((first .).Values.podLabels | default dict) | toYaml -}}
{{- end }}

{{/* The annotations of a pod. The argument is a list of the root and a dict with the chart's own annotations. */}}
{{- define "postroad.podAnnotations" -}}
{{- merge (last .) ((first .).Values.podAnnotations | default dict) | toYaml -}}
{{- end }}

{{/* The fields that all pods of the chart have in common. */}}
{{- define "postroad.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* The pods of the hook and of the test go to the same machines as the nodes, but need not keep away from them. */}}
{{- define "postroad.nodeAffinity" -}}
{{- pick (.Values.affinity | default dict) "nodeAffinity" | toYaml -}}
{{- end }}

{{/* OpenShift refuses a pod that chooses its own IDs. Elsewhere, only fsGroup lets a pod write to its volume and read its Secrets. */}}
{{- define "postroad.podSecurity" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- $own := .Values.podSecurityContext | default dict }}
{{- if not (or $own (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
{{- $own = dict "runAsUser" 6910 "runAsGroup" 6910 }}
{{- end }}
{{- with $own.runAsGroup | default $own.runAsUser }}
{{- $_ := set $context "fsGroup" . }}
{{- end }}
{{- range $key, $value := $own }}
{{- if not (kindIs "invalid" $value) }}
{{- $_ := set $context $key $value }}
{{- end }}
{{- end }}
{{- toYaml $context -}}
{{- end }}

{{/* The resources of a container beside the node. The argument is a list of the root and steward, check or test. */}}
{{- define "postroad.resources" -}}
{{- $defaults := dict "steward" (list "50m" "128Mi" "512Mi") "check" (list "50m" "64Mi" "256Mi") "test" (list "10m" "16Mi" "64Mi") }}
{{- $values := (first .).Values }}
{{- if hasKey $values (last .) }}
{{- (get $values (last .) | default dict).resources | default dict | toYaml }}
{{- else }}
{{- $d := get $defaults (last .) }}
{{- dict "requests" (dict "cpu" (index $d 0) "memory" (index $d 1)) "limits" (dict "memory" (index $d 2)) | toYaml }}
{{- end }}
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
