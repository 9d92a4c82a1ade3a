# Three nodes with TLS and an admin password, for Kubernetes 1.31 or later.
# Create the `rkv` Secret and set the image first; see docs/deployment.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rkv
data:
  # With `new`, pods 1 to 3 create the cluster. Set `existing` before you replace a lost volume.
  CLUSTER_STATE: new
  # Any option in configs/reference.yaml can be set here.
  RKV_TLS_CA_FILE: /etc/rkv/ca.crt
  RKV_TLS_CERT_FILE: /etc/rkv/node.crt
  RKV_TLS_KEY_FILE: /etc/rkv/node.key
  RKV_ADMIN_PASSWORD_FILE: /etc/rkv/admin-password
  # For the CLI in the container.
  RKV_CACERT: /etc/rkv/ca.crt
  RKV_PASSWORD_FILE: /etc/rkv/admin-password
---
# Gives each pod a DNS name. Pods must find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: rkv-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: rkv }
  ports:
    - { name: peer, port: 7413 }
---
# Sends clients to any ready pod.
apiVersion: v1
kind: Service
metadata:
  name: rkv
spec:
  selector: { app.kubernetes.io/name: rkv }
  ports:
    - { name: grpc, port: 7410 }
    - { name: redis, port: 7411 }
    - { name: https, port: 7412 }
    - { name: redis-cluster, port: 7414 }
    - { name: sentinel, port: 7415 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rkv
spec:
  # Any two pods may hold the majority of a shard, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: rkv }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rkv
spec:
  serviceName: rkv-nodes
  replicas: 3
  # Pod rkv-N is node N.
  ordinals: { start: 1 }
  # One pod alone never becomes ready. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: rkv }
  template:
    metadata:
      labels: { app.kubernetes.io/name: rkv }
    spec:
      automountServiceAccountToken: false
      # Service links would define RKV_* variables.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: { app.kubernetes.io/name: rkv }
        # Use DoNotSchedule if your machines have zone labels.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: rkv }
      containers:
        - name: rkv
          image: rkv:1.0.0-rc.1
          command: [sh, -ec]
          args:
            - |
              id=${POD_NAME##*-}
              domain=rkv-nodes.$POD_NAMESPACE.svc
              if [ "$CLUSTER_STATE" = new ] && [ "$id" -le 3 ]; then
                export RKV_BOOTSTRAP="1=rkv-1.$domain:7413,2=rkv-2.$domain:7413,3=rkv-3.$domain:7413"
              else
                export RKV_JOIN="$domain:7413"
              fi
              exec rkv serve --node-id "$id" --advertise-host "$POD_NAME.$domain" \
                --http-allowed-hosts "rkv,rkv.$POD_NAMESPACE.svc${RKV_HTTP_ALLOWED_HOSTS:+,$RKV_HTTP_ALLOWED_HOSTS}" \
                ${ZONE:+--label "zone=$ZONE"}
          envFrom:
            - configMapRef: { name: rkv }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            # Empty unless the cluster copies topology labels to pods (PodTopologyLabelsAdmission).
            - name: ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
          ports:
            - { name: grpc, containerPort: 7410 }
            - { name: redis, containerPort: 7411 }
            - { name: https, containerPort: 7412 }
            - { name: peer, containerPort: 7413 }
            - { name: redis-cluster, containerPort: 7414 }
            - { name: sentinel, containerPort: 7415 }
          # The HTTP port opens after the WAL is replayed and, in a new cluster, all pods have met.
          startupProbe:
            httpGet: { scheme: HTTPS, port: https, path: /livez }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /livez }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The threshold outlasts a leader election.
          readinessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /readyz }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            # Lets the Service stop sending new connections before the ports close.
            preStop:
              sleep: { seconds: 5 }
          # There is no CPU limit, because throttling delays Raft heartbeats.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/rkv }
            - { name: secrets, mountPath: /etc/rkv, readOnly: true }
      volumes:
        - name: secrets
          secret:
            secretName: rkv
            defaultMode: 288 # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 20Gi }
