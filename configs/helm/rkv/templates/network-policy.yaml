{{- if .Values.networkPolicy.enabled -}}
{{- $name := include "rkv.name" . }}
{{- $existing := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace $name }}
{{- range dig "spec" "ingress" list $existing }}
{{- if not (or .from $.Values.networkPolicy.clients) }}
{{- fail (printf "the installed NetworkPolicy admits everyone, and this upgrade would cut off its clients; list them in networkPolicy.clients, which is [{podSelector: {matchLabels: {%s-client: 'true'}}}] if they all have that label" $name) }}
{{- end }}
{{- end -}}
# Policies add up, so a rule that admitted every source would override a namespace that denies by default.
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
      from:
        # The chart's jobs, and the CLI in the nodes' pods.
        - podSelector:
            matchLabels:
              {{- include "rkv.labels" . | nindent 14 }}
        - podSelector:
            matchLabels: { {{ $name }}-client: "true" }
        {{- with .Values.networkPolicy.clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
