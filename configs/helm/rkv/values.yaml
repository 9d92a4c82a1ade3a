# See docs/guide/kubernetes.md. NAME is the release's name, with `-rkv` added unless it contains `rkv`.

# The number of pods. Lowering it moves the data off the highest pods before they stop.
replicaCount: 3

image:
  repository: rkv
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Options from configs/reference.yaml, such as `logLevel: debug`. A change restarts one pod at a time.
# The chart rejects those that it sets itself: identity, addresses, the data directory and credentials.
# A value from `rkv config set` overrides the one here until `rkv config reset`.
config: {}

tls:
  # Cannot be changed by a rolling update.
  enabled: true
  # A Secret with ca.crt, tls.crt and tls.key. Defaults to NAME-tls.
  secretName: ""

auth:
  # A Secret with the `password` of the user `admin`. Defaults to NAME-admin.
  secretName: ""
  # Without TLS: a Secret with the `secret` that nodes prove to each other. By default the chart creates
  # NAME-peer. Tools that use `helm template`, such as Argo CD, need one of your own.
  peerSecretName: ""

zones:
  # Spreads pods and replicas over zones. Pods stay pending unless machines have the label below.
  # Creates a ClusterRole that can read Node objects.
  enabled: true
  topologyKey: topology.kubernetes.io/zone
  # With 3, the first pods wait for machines in three zones instead of sharing the zones that exist.
  minimum: 1

# Kubernetes does not allow changing these in an existing StatefulSet.
persistence:
  size: 20Gi
  # Defaults to the cluster's default class.
  storageClass: ""

# A node stays within 90% of the memory limit. A CPU limit would delay Raft heartbeats.
resources:
  requests: { cpu: 500m, memory: 2Gi }
  limits: { memory: 2Gi }

# For hooks, tests, backups and restores.
jobResources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 512Mi }

service:
  type: ClusterIP
  annotations: {}

# Admits only the nodes to the peer port, if the cluster's network plugin enforces policies.
networkPolicy:
  enabled: true
  # The other ports admit this namespace's pods that have the label `NAME-client: "true"`, and these
  # sources, written as the `from` of an ingress rule. Include Prometheus, and clients of a load balancer.
  clients: []

backup:
  enabled: false
  schedule: "0 3 * * *"
  # A backup that takes longer, including its retries, is stopped.
  deadlineSeconds: 43200
  # A Secret with a `password` for the user `backup`, which the chart creates. Defaults to NAME-backup.
  secretName: ""
  # An existing claim, mounted at /backups, and the number of backups to keep there. An older one
  # stays while every newer one has less than half of its keys.
  claimName: ""
  keep: 7
  # A Bash script to run instead, such as `restic backup --stdin-from-command -- rkv backup create -`,
  # an image that adds its tools to rkv's, and its credentials.
  command: ""
  image: ""
  envFrom: []
  # An existing account, such as one that is bound to an IAM role.
  serviceAccountName: ""

# Continuous backup. It uses the Secret, claim, image, envFrom and service account of `backup`, even
# if that is not enabled.
archiver:
  enabled: false
  # s3://BUCKET/PREFIX, or a directory on the claim, such as /backups/archive.
  location: ""
  # More flags of `rkv backup follow`, such as --retain=30d.
  args: []
  # With a location, the restore job gets these too. The spool takes up to 1 GiB of ephemeral storage.
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 1Gi }

# What `kubectl create job restore --from cronjob/NAME-restore` runs. Setting these restores nothing.
# The job uses the claim, image, envFrom and service account of `backup`, even if that is not enabled.
restore:
  # The arguments of `rkv backup`, such as [restore, FILE, --add-users]. The first is restore, restore-keys,
  # restore-metadata or abort-restore. FILE is a file on the claim, or an archive's location.
  args: []
  # A Bash script to run instead, such as `restic dump "$2" rkv.rkvb | rkv backup "$1" - "${@:3}"`.
  command: ""

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A Secret with the `username` and `password` of a user without rights, which the chart creates.
  # Defaults to NAME-metrics.
  secretName: ""

# The alerts of configs/monitoring/alerts.yaml, for the Prometheus Operator. They cover every rkv
# cluster that a Prometheus scrapes, so one release is enough.
prometheusRule:
  enabled: false
  labels: {}

# New pods mount their volumes but run no node, for offline tools such as `rkv recover`.
maintenance: false

# How long an updated pod must be ready before the next one restarts.
minReadySeconds: 10
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
