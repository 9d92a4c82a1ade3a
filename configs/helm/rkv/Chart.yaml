apiVersion: v2
name: rkv
description: A strongly consistent, sharded, Redis-compatible key-value store
type: application
version: 1.1.0
appVersion: 1.1.0
kubeVersion: ">=1.31.0-0"
keywords: [database, redis, raft]
