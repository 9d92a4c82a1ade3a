{{- define "rkv.name" -}}
{{- $name := ternary .Release.Name (printf "%s-rkv" .Release.Name) (contains "rkv" .Release.Name) -}}
{{- if gt (len $name) 45 }}{{ fail "the release name is too long for the name of the backup CronJob" }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "rkv.domain" -}}
{{ include "rkv.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "rkv.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "rkv.tlsSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-tls" (include "rkv.name" .)) }}
{{- end }}

{{- define "rkv.adminSecret" -}}
{{ .Values.auth.secretName | default (printf "%s-admin" (include "rkv.name" .)) }}
{{- end }}

{{- define "rkv.peerSecret" -}}
{{ .Values.auth.peerSecretName | default (printf "%s-peer" (include "rkv.name" .)) }}
{{- end }}

{{- define "rkv.backupSecret" -}}
{{ .Values.backup.secretName | default (printf "%s-backup" (include "rkv.name" .)) }}
{{- end }}

{{- define "rkv.metricsSecret" -}}
{{ .Values.serviceMonitor.secretName | default (printf "%s-metrics" (include "rkv.name" .)) }}
{{- end }}

{{- define "rkv.labels" -}}
app.kubernetes.io/name: rkv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, but not the pods of jobs. */}}
{{- define "rkv.selector" -}}
{{ include "rkv.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "rkv.archiverSelector" -}}
{{ include "rkv.labels" . }}
app.kubernetes.io/component: archiver
{{- end }}

{{/* Takes the root context and a name suffix. Ends with the labels, so that more can follow. */}}
{{- define "rkv.metadata" -}}
{{- $root := first . -}}
name: {{ include "rkv.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "rkv.labels" $root | nindent 2 }}
{{- end }}

{{- define "rkv.podDefaults" -}}
automountServiceAccountToken: false
# Service links would define RKV_* variables.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "rkv.containerDefaults" -}}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Connects the CLI to the pods that always exist, whether or not they are ready. */}}
{{- define "rkv.clientEnv" -}}
- name: RKV_ENDPOINTS
  value: {{ range $n := list 1 2 3 }}{{ if gt $n 1 }},{{ end }}{{ include "rkv.name" $ }}-{{ $n }}.{{ include "rkv.domain" $ }}:7410{{ end }}
- { name: RKV_PASSWORD_FILE, value: /etc/rkv/password }
{{- if .Values.tls.enabled }}
- { name: RKV_CACERT, value: /etc/rkv/ca.crt }
{{- end }}
{{- end }}

{{/*
A password and the CA certificate, but not the nodes' key. Takes `root`, `secret` and, for a pod
that can run before the Secrets exist, `optional`. Ends with the sources, so that more can follow.
*/}}
{{- define "rkv.secretsVolume" -}}
- name: secrets
  projected:
    defaultMode: 288 # 0440
    sources:
      - secret:
          name: {{ .secret }}
          optional: {{ .optional | default false }}
          items: [{ key: password, path: password }]
      {{- if .root.Values.tls.enabled }}
      - secret:
          name: {{ include "rkv.tlsSecret" .root }}
          optional: {{ .optional | default false }}
          items: [{ key: ca.crt, path: ca.crt }]
      {{- end }}
{{- end }}

{{/* Lets a container that mounts `rkv.apiVolume` at /etc/kubernetes run files/read-field.mjs. */}}
{{- define "rkv.apiEnv" -}}
- { name: TOKEN_FILE, value: /etc/kubernetes/token }
- { name: NODE_EXTRA_CA_CERTS, value: /etc/kubernetes/ca.crt }
- name: READ_FIELD
  value: |
    {{- .Files.Get "files/read-field.mjs" | trim | replace "\n\n" "\n" | nindent 4 }}
{{- end }}

{{- define "rkv.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: { path: token }
      - configMap: { name: kube-root-ca.crt }
{{- end }}

{{/*
The template of a pod that reaches the cluster and its backups. Takes `root`, `name`, a Bash
`command` that defaults to files/NAME.sh, its `args`, `user`, `secret`, and `readOnly` for the claim.
*/}}
{{- define "rkv.backupPod" -}}
{{- $backup := .root.Values.backup }}
{{- $archiver := .root.Values.archiver }}
{{- $isArchiver := eq .name "archiver" }}
{{- $usesArchive := or $isArchiver (and (eq .name "restore") (not (empty $archiver.location))) }}
{{- $isArchiveOnClaim := hasPrefix "/" $archiver.location }}
{{- $claim := ternary $backup.claimName "" (or $isArchiveOnClaim (not $isArchiver)) -}}
metadata:
  labels:
    {{- include (ternary "rkv.archiverSelector" "rkv.labels" $isArchiver) .root | nindent 4 }}
spec:
  {{- if $isArchiver }}
  # The archiver takes up to 30 s to upload its last changes.
  terminationGracePeriodSeconds: 60
  {{- else }}
  restartPolicy: Never
  {{- if $isArchiveOnClaim }}
  # A ReadWriteOnce claim can only be shared on one machine.
  affinity:
    podAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                {{- include "rkv.archiverSelector" .root | nindent 16 }}
  {{- end }}
  {{- end }}
  {{- with $backup.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- include "rkv.podDefaults" .root | nindent 2 }}
  containers:
    - name: {{ .name }}
      image: {{ $backup.image | default (include "rkv.image" .root) }}
      {{- include "rkv.containerDefaults" .root | nindent 6 }}
      {{- if and $claim (not .command) }}
      workingDir: /backups
      {{- end }}
      command: [bash, -o, pipefail, -ec]
      args:
        - |
          {{- .command | default (.root.Files.Get (printf "files/%s.sh" .name)) | trim | nindent 10 }}
        - {{ .name }}
        {{- range .args }}
        {{- /* Kubernetes would expand $(NAME) and $$, which a key prefix may contain. */}}
        - {{ toString . | replace "$" "$$" | quote }}
        {{- end }}
      {{- with $backup.envFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      env:
        - { name: HOME, value: /tmp }
        - { name: RKV_USER, value: {{ .user }} }
        {{- with $archiver.location }}
        - { name: ARCHIVE, value: {{ replace "$" "$$" . | quote }} }
        {{- end }}
        {{- include "rkv.clientEnv" .root | nindent 8 }}
      resources:
        {{- toYaml (ternary $archiver.resources .root.Values.jobResources $usesArchive) | nindent 8 }}
      volumeMounts:
        - { name: secrets, mountPath: /etc/rkv, readOnly: true }
        - { name: tmp, mountPath: /tmp }
        {{- if $claim }}
        - { name: backups, mountPath: /backups, readOnly: {{ .readOnly }} }
        {{- end }}
  volumes:
    {{- include "rkv.secretsVolume" . | nindent 4 }}
    - { name: tmp, emptyDir: {} }
    {{- with $claim }}
    - { name: backups, persistentVolumeClaim: { claimName: {{ . }} } }
    {{- end }}
{{- end }}

{{/* Converts a size to bytes. Takes its `name`, its `value`, and the bytes of each of its `units`. */}}
{{- define "rkv.bytes" -}}
{{- $text := toString .value | trim }}
{{- $number := regexFind "^[0-9.]+([eE][-+]?[0-9]+)?" $text }}
{{- $unit := trimPrefix $number $text | trim }}
{{- if not (and $number (hasKey .units $unit)) }}
{{- fail (printf "%s must be a size with one of the units %s" .name (keys .units | compact | sortAlpha | join ", ")) }}
{{- end }}
{{- mulf $number (get .units $unit) | int64 }}
{{- end }}

{{/* A node that may use more than its container's limit is killed under load, on all pods alike. */}}
{{- define "rkv.checkMemory" -}}
{{- $memory := .Values.config.memory }}
{{- $limit := .Values.resources.limits.memory }}
{{- if $memory }}
{{- $rkvUnits := dict "" 1 "b" 1 "kb" 1e3 "mb" 1e6 "gb" 1e9 "kib" 0x1p10 "mib" 0x1p20 "gib" 0x1p30 }}
{{- $kubernetesUnits := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- $memoryBytes := include "rkv.bytes" (dict "name" "config.memory" "value" (toString $memory | lower) "units" $rkvUnits) }}
{{- $limitBytes := include "rkv.bytes" (dict "name" "resources.limits.memory" "value" $limit "units" $kubernetesUnits) }}
{{- if gt (int64 $memoryBytes) (int64 $limitBytes) }}
{{- fail (printf "config.memory (%v) is above resources.limits.memory (%v); raise the limit, or unset config.memory to use 90%% of it" $memory $limit) }}
{{- end }}
{{- end }}
{{- end }}
