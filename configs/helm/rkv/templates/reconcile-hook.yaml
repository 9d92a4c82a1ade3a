{{- /* Waits for added pods to join, removes the nodes of stopped pods, undoes an abandoned drain, and creates the chart's users. */}}
{{- $hasBackupUser := or .Values.backup.enabled (.Values.archiver).enabled }}
{{- $hasUsers := or $hasBackupUser .Values.serviceMonitor.enabled }}
{{- if not .Values.maintenance -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "rkv.metadata" (list . "-reconcile") | nindent 2 }}
  annotations:
    helm.sh/hook: {{ if $hasUsers }}post-install,{{ end }}post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    metadata:
      labels:
        {{- include "rkv.labels" . | nindent 8 }}
    spec:
      restartPolicy: Never
      # A job that a later release has replaced must not keep working toward the old size.
      terminationGracePeriodSeconds: 1
      {{- include "rkv.podDefaults" . | nindent 6 }}
      containers:
        - name: reconcile
          image: {{ include "rkv.image" . }}
          {{- include "rkv.containerDefaults" . | nindent 10 }}
          command: [sh, -ec]
          args:
            - |
              # The users are needed even if a pod does not join.
              rkv node resize {{ .Values.replicaCount }} || status=$?
              {{- if $hasUsers }}
              ensure_user() {
                rkv node list --user "$1" --password-file "$2" > /dev/null 2>&1 ||
                  rkv user add "$1" --new-password-file "$2" --rights "$3" ||
                  rkv user passwd "$1" --new-password-file "$2"
              }
              {{- end }}
              {{- if $hasBackupUser }}
              ensure_user backup /etc/rkv/backup-password backup
              {{- end }}
              {{- if .Values.serviceMonitor.enabled }}
              ensure_user "$(cat /etc/rkv/metrics-user)" /etc/rkv/metrics-password ''
              {{- end }}
              exit "${status:-0}"
          env:
            {{- include "rkv.clientEnv" . | nindent 12 }}
          resources:
            {{- toYaml .Values.jobResources | nindent 12 }}
          volumeMounts:
            - { name: secrets, mountPath: /etc/rkv, readOnly: true }
      volumes:
        {{- include "rkv.secretsVolume" (dict "root" . "secret" (include "rkv.adminSecret" .)) | nindent 8 }}
              {{- if $hasBackupUser }}
              - secret:
                  name: {{ include "rkv.backupSecret" . }}
                  items: [{ key: password, path: backup-password }]
              {{- end }}
              {{- if .Values.serviceMonitor.enabled }}
              - secret:
                  name: {{ include "rkv.metricsSecret" . }}
                  items: [{ key: username, path: metrics-user }, { key: password, path: metrics-password }]
              {{- end }}
{{- end }}
