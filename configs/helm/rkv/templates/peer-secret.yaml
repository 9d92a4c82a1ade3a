{{- if not (or .Values.tls.enabled .Values.auth.peerSecretName) -}}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "rkv.peerSecret" .) -}}
# Without TLS, the nodes prove this secret to each other.
apiVersion: v1
kind: Secret
metadata:
  {{- include "rkv.metadata" (list . "-peer") | nindent 2 }}
  # A rollback to a release without this Secret must not delete it under the running pods.
  annotations: { helm.sh/resource-policy: keep }
# `helm template` cannot look up the current value. A new one would cut off each pod that restarts.
immutable: true
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $existing | quote }}
{{- end }}
