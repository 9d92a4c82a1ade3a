{{- $name := include "rkv.name" . }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
{{- $copies := int (.Values.config.replicas | default 3) }}
{{- /* Options become environment variables, and a node ignores those that it does not know. */}}
{{- range keys .Values.config }}
{{- if not (has . ($.Files.Lines "files/options.txt")) }}{{ fail (printf "config.%s is not an option; see configs/reference.yaml" .) }}{{ end }}
{{- end }}
{{- include "rkv.checkMemory" . }}
{{- if lt (int .Values.replicaCount) $copies }}{{ fail "replicaCount must be at least config.replicas" }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "rkv.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicaCount }}
  ordinals: { start: 1 }
  # One pod alone never becomes ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "rkv.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "rkv.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "kubectl.kubernetes.io/default-container" "rkv") .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "rkv.podDefaults" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          # A strict rule could contradict the one for zones, and leave a pod pending.
          whenUnsatisfiable: {{ ternary "ScheduleAnyway" "DoNotSchedule" .Values.zones.enabled }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "rkv.selector" . | nindent 14 }}
      {{- if .Values.zones.enabled }}
        {{- range $key := list .Values.zones.topologyKey "kubernetes.io/hostname" | uniq }}
        # These pods get the first replicas, and remain after any scale-down.
        - topologyKey: {{ $key }}
          maxSkew: 1
          minDomains: {{ $.Values.zones.minimum }}
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "rkv.selector" $ | nindent 14 }}
            matchExpressions:
              - { key: apps.kubernetes.io/pod-index, operator: In, values: {{ seq $copies | splitList " " | toJson }} }
        {{- end }}
        {{- if ne .Values.zones.topologyKey "kubernetes.io/hostname" }}
        - topologyKey: {{ .Values.zones.topologyKey }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "rkv.selector" . | nindent 14 }}
        {{- end }}
      initContainers:
        - name: zone
          image: {{ include "rkv.image" . }}
          {{- include "rkv.containerDefaults" . | nindent 10 }}
          command: [sh, -ec]
          args:
            - |
              zone=$(node --input-type=module -e "$READ_FIELD" "/api/v1/nodes/$MACHINE" metadata labels "$LABEL")
              host=$(node --input-type=module -e "$READ_FIELD" "/api/v1/nodes/$MACHINE" metadata labels kubernetes.io/hostname)
              echo "labels: { zone: '${zone:?$MACHINE has no label $LABEL}'${host:+, host: '$host'} }" > /run/rkv/zone.yaml
          env:
            - { name: LABEL, value: {{ .Values.zones.topologyKey }} }
            - name: MACHINE
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            {{- include "rkv.apiEnv" . | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: api, mountPath: /etc/kubernetes, readOnly: true }
            - { name: zone, mountPath: /run/rkv }
      {{- end }}
      containers:
        - name: rkv
          image: {{ include "rkv.image" . }}
          {{- include "rkv.containerDefaults" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          readinessProbe:
            exec: { command: ["false"] }
          {{- else }}
          args:
            - serve
            - --ordinal=$(ORDINAL)
            - --advertise-host={{ $name }}-$(ORDINAL).{{ include "rkv.domain" . }}
            - --cluster-name={{ $name }}.{{ .Release.Namespace }}
            # Also finds pods that are missing from the bootstrap list.
            - --join={{ include "rkv.domain" . }}:7413
            - --join-timeout=2m
            {{- if .Values.zones.enabled }}
            - --config=/run/rkv/zone.yaml
            {{- end }}
          # The HTTP port opens after the WAL is replayed and, in a new cluster, all pods have met.
          startupProbe:
            httpGet: { scheme: {{ $scheme }}, port: web, path: /livez }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { scheme: {{ $scheme }}, port: web, path: /livez }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The threshold outlasts a leader election.
          readinessProbe:
            httpGet: { scheme: {{ $scheme }}, port: web, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            # Lets the Service stop sending new connections before the ports close.
            preStop:
              sleep: { seconds: 5 }
          {{- end }}
          envFrom:
            - configMapRef: { name: {{ $name }} }
          env:
            - name: ORDINAL
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - { name: RKV_ADMIN_PASSWORD_FILE, value: /etc/rkv/password }
            {{- if .Values.tls.enabled }}
            - { name: RKV_TLS_CA_FILE, value: /etc/rkv/ca.crt }
            - { name: RKV_TLS_CERT_FILE, value: /etc/rkv/tls.crt }
            - { name: RKV_TLS_KEY_FILE, value: /etc/rkv/tls.key }
            {{- else }}
            - { name: RKV_INSECURE_LISTEN, value: "true" }
            - { name: RKV_PEER_SECRET_FILE, value: /etc/rkv/peer-secret }
            {{- end }}
            {{- $host := printf "%s.%s" $name .Release.Namespace }}
            - name: RKV_HTTP_ALLOWED_HOSTS
              value: {{ list $name $host (print $host ".svc") (print $host ".svc.cluster.local") .Values.config.httpAllowedHosts | compact | join "," | quote }}
            {{- range $option, $value := omit .Values.config "httpAllowedHosts" }}
            - name: RKV_{{ regexReplaceAll "[A-Z]" $option "_${0}" | upper }}
              {{- /* Without toJson, large numbers get an exponent. */}}
              value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
            {{- end }}
            # For the CLI in the container.
            {{- include "rkv.clientEnv" . | nindent 12 }}
          ports:
            - { name: grpc, containerPort: 7410 }
            - { name: redis, containerPort: 7411 }
            - { name: web, containerPort: 7412 }
            - { name: peer, containerPort: 7413 }
            - { name: redis-cluster, containerPort: 7414 }
            - { name: sentinel, containerPort: 7415 }
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/rkv }
            - { name: secrets, mountPath: /etc/rkv, readOnly: true }
            {{- if .Values.zones.enabled }}
            - { name: zone, mountPath: /run/rkv, readOnly: true }
            {{- end }}
      volumes:
        {{- include "rkv.secretsVolume" (dict "root" . "secret" (include "rkv.adminSecret" .)) | nindent 8 }}
              {{- if .Values.tls.enabled }}
              - secret:
                  name: {{ include "rkv.tlsSecret" . }}
                  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }]
              {{- else }}
              - secret:
                  name: {{ include "rkv.peerSecret" . }}
                  items: [{ key: secret, path: peer-secret }]
              {{- end }}
        {{- if .Values.zones.enabled }}
        - { name: zone, emptyDir: {} }
        {{- include "rkv.apiVolume" . | nindent 8 }}
        {{- end }}
  # Claims are never deleted, because a scale-down that skips the drain leaves data only there.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
