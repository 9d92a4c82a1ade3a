{{- $backup := .Values.backup }}
{{- if $backup.enabled }}
{{- if not (or $backup.claimName $backup.command) }}{{ fail "set backup.claimName or backup.command" }}{{ end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "rkv.metadata" (list . "-backup") | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # No backup starts while an earlier one hangs.
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        {{- $job := dict "root" . "name" "backup" "command" $backup.command "args" (list (int $backup.keep)) "readOnly" false "user" "backup" "secret" (include "rkv.backupSecret" .) }}
        {{- include "rkv.backupPod" $job | nindent 8 }}
{{- end }}
