apiVersion: v2
name: quorate
description: An etcd-compatible key-value server built on Raft
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.25.0-0"
