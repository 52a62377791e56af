apiVersion: v2
name: quorate
description: A replicated key-value server for etcd's clients
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.25.0-0"
