apiVersion: v2
name: rkv
description: A strongly consistent, sharded, Redis-compatible key-value store
type: application
version: 1.0.0-rc.5
appVersion: 1.0.0-rc.5
kubeVersion: ">=1.31.0-0"
keywords: [database, redis, raft]
