# One node: rkv serve --config configs/server.yaml
# See reference.yaml for all options. Environment variables (RKV_NODE_ID) and flags (--node-id)
# override this file.

nodeId: 1
clusterName: example
dataDir: ./data

# Listen addresses for clients (the CLI and the TypeScript client) and for other nodes.
listenGrpc: '127.0.0.1:7410'
listenPeer: '127.0.0.1:7413'

# Non-loopback listen addresses need TLS and authentication (see docs/guide/tls.md).
# tlsCertFile: certs/db1.crt
# tlsKeyFile: certs/db1.key
# tlsCaFile: certs/ca.crt
# adminPasswordFile: admin-password
# Or, on a trusted network:
# insecureListen: true
# Without TLS, a cluster with users and several nodes needs the same secret on each node.
# peerSecretFile: peer-secret
# Addresses that clients and peers connect to. Required when listening on 0.0.0.0.
# advertiseGrpc: 'db1.example.net:7410'
# advertisePeer: 'db1.example.net:7413'

logLevel: info
requestTimeoutMs: 5s

# Placement labels. Replicas are spread across zones.
labels:
  region: local
  zone: a

# To create a multi-node cluster, give every node the same map of node IDs to peer addresses.
# Ignored after the first start. Without bootstrap or join, the node forms a single-node cluster.
# bootstrap:
#   1: 'db1.example.net:7413'
#   2: 'db2.example.net:7413'
#   3: 'db3.example.net:7413'

# To join a running cluster instead, list peer addresses. A DNS name may resolve to several nodes.
# join: ['db1.example.net:7413', 'db2.example.net:7413']
