{{- $archiver := .Values.archiver }}
{{- if and (hasPrefix "/" $archiver.location) (not .Values.backup.claimName) }}
{{- fail "a directory in archiver.location needs backup.claimName" }}
{{- end }}
{{- if $archiver.enabled }}
{{- if not $archiver.location }}{{ fail "set archiver.location" }}{{ end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "rkv.metadata" (list . "-archiver") | nindent 2 }}
spec:
  # A cluster refuses a second archiver.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "rkv.archiverSelector" . | nindent 6 }}
  template:
    {{- $pod := dict "root" . "name" "archiver" "args" $archiver.args "readOnly" false "user" "backup" "secret" (include "rkv.backupSecret" .) }}
    {{- include "rkv.backupPod" $pod | nindent 4 }}
{{- end }}
