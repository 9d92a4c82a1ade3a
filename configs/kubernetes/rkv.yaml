# Generated from configs/helm/rkv by `npm run gen manifest`.
# Three nodes in the namespace rkv. Create the Secrets first; see docs/guide/kubernetes.md.
---
# Source: rkv/templates/network-policy.yaml
# Policies add up, so a rule that admitted every source would override a namespace that denies by default.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: rkv
      app.kubernetes.io/instance: "rkv"
      app.kubernetes.io/component: node
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7413 }]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
              app.kubernetes.io/component: node
    - ports: [{ port: 7410 }, { port: 7411 }, { port: 7412 }, { port: 7414 }, { port: 7415 }]
      from:
        # The chart's jobs, and the CLI in the nodes' pods.
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
        - podSelector:
            matchLabels: { rkv-client: "true" }
---
# Source: rkv/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
spec:
  # Any two pods may hold the majority of a shard, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: rkv
      app.kubernetes.io/instance: "rkv"
      app.kubernetes.io/component: node
---
# Source: rkv/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
---
# Source: rkv/templates/configmap.yaml
# Read whenever a container starts. It is not part of the pod template, so scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
data:
  RKV_BOOTSTRAP: 1=rkv-1.rkv-nodes.rkv.svc:7413,2=rkv-2.rkv-nodes.rkv.svc:7413,3=rkv-3.rkv-nodes.rkv.svc:7413
---
# Source: rkv/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: "rkv:rkv:zone"
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
# Source: rkv/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: "rkv:rkv:zone"
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "rkv:rkv:zone" }
subjects:
  - { kind: ServiceAccount, name: rkv, namespace: "rkv" }
---
# Source: rkv/templates/services.yaml
# Gives each pod a DNS name. Pods must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: rkv-nodes
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
    app.kubernetes.io/component: node
  ports:
    - { name: web, port: 7412 }
    - { name: peer, port: 7413 }
---
# Source: rkv/templates/services.yaml
# Sends clients to any ready pod.
apiVersion: v1
kind: Service
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
    app.kubernetes.io/component: node
  ports:
    - { name: grpc, port: 7410 }
    - { name: redis, port: 7411 }
    - { name: web, port: 7412 }
    - { name: redis-cluster, port: 7414 }
    - { name: sentinel, port: 7415 }
---
# Source: rkv/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rkv
  namespace: "rkv"
  labels:
    app.kubernetes.io/name: rkv
    app.kubernetes.io/instance: "rkv"
spec:
  serviceName: rkv-nodes
  replicas: 3
  ordinals: { start: 1 }
  # One pod alone never becomes ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: rkv
      app.kubernetes.io/instance: "rkv"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: rkv
        app.kubernetes.io/name: rkv
      annotations:
        kubectl.kubernetes.io/default-container: rkv
    spec:
      serviceAccountName: rkv
      automountServiceAccountToken: false
      # Service links would define RKV_* variables.
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          # A strict rule could contradict the one for zones, and leave a pod pending.
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
              app.kubernetes.io/component: node
        # These pods get the first replicas, and remain after any scale-down.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          minDomains: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
              app.kubernetes.io/component: node
            matchExpressions:
              - { key: apps.kubernetes.io/pod-index, operator: In, values: ["1","2","3"] }
        # These pods get the first replicas, and remain after any scale-down.
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          minDomains: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
              app.kubernetes.io/component: node
            matchExpressions:
              - { key: apps.kubernetes.io/pod-index, operator: In, values: ["1","2","3"] }
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: rkv
              app.kubernetes.io/instance: "rkv"
              app.kubernetes.io/component: node
      initContainers:
        - name: zone
          image: rkv:1.1.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          command: [sh, -ec]
          args:
            - |
              zone=$(node --input-type=module -e "$READ_FIELD" "/api/v1/nodes/$MACHINE" metadata labels "$LABEL")
              host=$(node --input-type=module -e "$READ_FIELD" "/api/v1/nodes/$MACHINE" metadata labels kubernetes.io/hostname)
              echo "labels: { zone: '${zone:?$MACHINE has no label $LABEL}'${host:+, host: '$host'} }" > /run/rkv/zone.yaml
          env:
            - { name: LABEL, value: topology.kubernetes.io/zone }
            - name: MACHINE
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            - { name: TOKEN_FILE, value: /etc/kubernetes/token }
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/kubernetes/ca.crt }
            - name: READ_FIELD
              value: |
                // Prints a field of a Kubernetes object, or nothing if the object or the field does not exist.
                // Arguments: the object's API path, then the keys that lead to the field.
                import { readFileSync } from 'node:fs';
                const [path, ...keys] = process.argv.slice(1);
                const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, TOKEN_FILE } = process.env;
                const response = await fetch(`https://${host.includes(':') ? `[${host}]` : host}:${port}${path}`, {
                  headers: { authorization: `Bearer ${readFileSync(TOKEN_FILE, 'utf8').trim()}` },
                  signal: AbortSignal.timeout(30_000),
                });
                const object = await response.json();
                if (!response.ok && object.reason !== 'NotFound') throw new Error(`${path}: ${object.message}`);
                process.stdout.write(String(keys.reduce((value, key) => value?.[key], object) ?? ''));
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - { name: api, mountPath: /etc/kubernetes, readOnly: true }
            - { name: zone, mountPath: /run/rkv }
      containers:
        - name: rkv
          image: rkv:1.1.0
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args:
            - serve
            - --ordinal=$(ORDINAL)
            - --advertise-host=rkv-$(ORDINAL).rkv-nodes.rkv.svc
            - --cluster-name=rkv.rkv
            # Also finds pods that are missing from the bootstrap list.
            - --join=rkv-nodes.rkv.svc:7413
            - --join-timeout=2m
            - --config=/run/rkv/zone.yaml
          # The HTTP port opens after the WAL is replayed and, in a new cluster, all pods have met.
          startupProbe:
            httpGet: { scheme: HTTPS, port: web, path: /livez }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { scheme: HTTPS, port: web, path: /livez }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The threshold outlasts a leader election.
          readinessProbe:
            httpGet: { scheme: HTTPS, port: web, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            # Lets the Service stop sending new connections before the ports close.
            preStop:
              sleep: { seconds: 5 }
          envFrom:
            - configMapRef: { name: rkv }
          env:
            - name: ORDINAL
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
            - { name: RKV_ADMIN_PASSWORD_FILE, value: /etc/rkv/password }
            - { name: RKV_TLS_CA_FILE, value: /etc/rkv/ca.crt }
            - { name: RKV_TLS_CERT_FILE, value: /etc/rkv/tls.crt }
            - { name: RKV_TLS_KEY_FILE, value: /etc/rkv/tls.key }
            - name: RKV_HTTP_ALLOWED_HOSTS
              value: "rkv,rkv.rkv,rkv.rkv.svc,rkv.rkv.svc.cluster.local"
            # For the CLI in the container.
            - name: RKV_ENDPOINTS
              value: rkv-1.rkv-nodes.rkv.svc:7410,rkv-2.rkv-nodes.rkv.svc:7410,rkv-3.rkv-nodes.rkv.svc:7410
            - { name: RKV_PASSWORD_FILE, value: /etc/rkv/password }
            - { name: RKV_CACERT, value: /etc/rkv/ca.crt }
          ports:
            - { name: grpc, containerPort: 7410 }
            - { name: redis, containerPort: 7411 }
            - { name: web, containerPort: 7412 }
            - { name: peer, containerPort: 7413 }
            - { name: redis-cluster, containerPort: 7414 }
            - { name: sentinel, containerPort: 7415 }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - { name: data, mountPath: /var/lib/rkv }
            - { name: secrets, mountPath: /etc/rkv, readOnly: true }
            - { name: zone, mountPath: /run/rkv, readOnly: true }
      volumes:
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: rkv-admin
                  optional: false
                  items: [{ key: password, path: password }]
              - secret:
                  name: rkv-tls
                  optional: false
                  items: [{ key: ca.crt, path: ca.crt }]
              - secret:
                  name: rkv-tls
                  items: [{ key: tls.crt, path: tls.crt }, { key: tls.key, path: tls.key }]
        - { name: zone, emptyDir: {} }
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
  # Claims are never deleted, because a scale-down that skips the drain leaves data only there.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
