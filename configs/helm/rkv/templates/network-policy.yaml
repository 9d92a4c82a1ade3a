{{- if .Values.networkPolicy.enabled -}}
# The peer port bypasses access control, so only the nodes may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "rkv.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "rkv.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7413 }]
      from:
        - podSelector:
            matchLabels:
              {{- include "rkv.selector" . | nindent 14 }}
    - ports: [{ port: 7410 }, { port: 7411 }, { port: 7412 }, { port: 7414 }, { port: 7415 }]
      {{- with .Values.networkPolicy.clients }}
      from:
        # The chart's jobs, and the CLI in the nodes' pods.
        - podSelector:
            matchLabels:
              {{- include "rkv.labels" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
