# A local cluster: rkv cluster up -f configs/cluster.yaml
# Every key is optional; environment variables and flags override this file.

# State is stored under $RKV_HOME (or $XDG_STATE_HOME/rkv, ~/.local/state/rkv) in clusters/NAME.
name: example

# A number, or a list when the nodes differ (see cluster-three-zones.yaml).
nodes: 3

# Initial shard count and replication factor. auto is one shard, split for size or load.
shards: auto
replicas: 3

# level (on disk) or memory (data is lost when the cluster stops).
engine: level

# Node N uses the ports from basePort + 10*N: +0 gRPC, +1 Redis, +2 HTTP, +3 peers,
# +4 Redis Cluster, +5 Sentinel. The cluster named 'default' uses 7400; others use the first free
# base of 7500, 7600 … 9400.
# basePort: 7400

# Options from configs/reference.yaml, applied to all nodes.
options:
  logLevel: info
