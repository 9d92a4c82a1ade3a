{{- /*
The template of the restore Job, for `kubectl create job --from`. A hook or a plain Job could run
again with a later upgrade, rollback or sync, and overwrite newer data.
*/}}
{{- $restore := .Values.restore }}
{{- if or .Values.backup.claimName (.Values.archiver).location $restore.command }}
{{- /* The name of a CronJob has at most 52 characters. */}}
{{- $suffix := trunc (sub 52 (len (include "rkv.name" .)) | int) "-restore" -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "rkv.metadata" (list . $suffix) | nindent 2 }}
spec:
  suspend: true
  # February 31, so that resuming all CronJobs of a namespace starts no restore.
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      # After a failure, the operator decides whether to repeat or abort.
      backoffLimit: 0
      template:
        {{- $job := dict "root" . "name" "restore" "command" $restore.command "args" $restore.args "readOnly" true "user" "admin" "secret" (include "rkv.adminSecret" .) }}
        {{- include "rkv.backupPod" $job | nindent 8 }}
{{- else if $restore.args }}
{{- fail "restore.args needs backup.claimName, archiver.location or restore.command" }}
{{- end }}
