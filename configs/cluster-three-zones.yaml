# Five nodes in three zones: rkv cluster up -f configs/cluster-three-zones.yaml
# Each shard has a replica in every zone, so it stays available if one zone is lost.
# 'ports: auto' picks free ports on the first start and reuses them afterwards.

name: zones

nodes:
  - id: 1
    labels: { region: local, zone: a }
    ports: auto
  - id: 2
    labels: { region: local, zone: b }
    ports: auto
  - id: 3
    labels: { region: local, zone: c }
    ports: auto
  - id: 4
    labels: { region: local, zone: a }
    ports: auto
  - id: 5
    labels: { region: local, zone: b }
    ports: auto

replicas: 3

options:
  # Keep shard leaders close to the clients while this zone is up.
  leaderZone: a
  electionMs: 1s
  requestTimeoutMs: 5s
