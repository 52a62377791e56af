# docs/server/helm.md explains how to install, resize, back up and restore the cluster.

image:
  # The repository of the image. A published chart names it, and otherwise you must set it.
  repository: ""
  # The default is the version of this chart.
  tag: ""
imagePullSecrets: []

# The number of members. Three members tolerate one failure, and five tolerate two. A higher number
# adds members. A lower number is refused until you have removed the members.
replicas: 3
# Lets the API server refuse a lower number, too, such as that of `kubectl scale`, `helm rollback`
# or Argo CD. This needs Kubernetes 1.30, and the right to create a ValidatingAdmissionPolicy.
guardReplicas: true
# With `new`, the members found an empty cluster whenever all their volumes are empty. Set `existing`
# when the pods are ready for the first time. They then wait for their data instead.
initialClusterState: new

storage:
  size: 8Gi
  # If this is empty, the volumes have the default storage class.
  className: ""
  # The data directory on each volume. Each restore needs a new name, which you then keep. With
  # another name than `quorate`, the members never found an empty cluster.
  directory: quorate

# Records every change on a volume of its own, which remains after `helm uninstall`.
backup:
  enabled: false
  # You can restore any moment within this time.
  retention: 168h
  # A StatefulSet cannot change the size and the storage class later.
  size: 32Gi
  className: ""
  # Further flags of `quorate backup run`, such as --snapshot-interval=6h.
  extraArgs: []
  resources:
    requests:
      cpu: 50m
      memory: 128Mi

restore:
  # Stops all members, and restores a backup into `storage.directory`. Turn this off to start them.
  enabled: false
  # The point in time to restore: a revision, or a time such as 2026-12-30T18:23:22Z.
  at: ""
  # The history from `quorate backup list`, if several histories contain the revision.
  history: ""
  # Instead of `at`: the path of a snapshot on the volume, from `etcdctl snapshot save`.
  snapshot: ""
  # The claim of the volume with the backup. The default is that of this release.
  claim: ""

# The members always use TLS among themselves. Each secret has tls.crt, tls.key and ca.crt.
tls:
  # Clients must use TLS. The chart generates the certificates, unless `secretName` is set.
  enabled: false
  # Your own certificate for the client port. This implies `enabled`.
  secretName: ""
  # With TLS, each client needs a certificate from the same CA.
  requireClientCertificate: true
  # Your own certificate for the connections between members. By default, the chart generates one.
  peerSecretName: ""

auth:
  # A secret with the root user's password. With it, every client must log in.
  secretName: ""
  secretKey: password

networkPolicy:
  enabled: false
  # The sources that may reach the client port, as in the list `from` of a NetworkPolicy. The
  # default is every pod in the namespace of the release. An empty list permits none.
  clients: [{podSelector: {}}]
  # The sources that may read the metrics. The default is every pod in every namespace.
  metrics: [{namespaceSelector: {}}]

# This needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus selects its ServiceMonitors.
  labels: {}

# Further flags of `quorate serve`. For example, --auto-compaction-retention=8h keeps eight hours of
# history instead of one, and --auto-compaction-retention=0 keeps all of it.
extraArgs: []
# Further volumes of the pod, and their mounts, for example for the keys of --auth-token.
extraVolumes: []
extraVolumeMounts: []

# The memory budget of a member is its memory limit, or else its request. 512Mi suffice for about
# 550,000 keys and revisions, lists of 85 MiB, and 3,072 client connections. Without a limit, Linux
# can also use the node's free memory to cache the values.
resources:
  requests:
    cpu: 100m
    memory: 512Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# For the members. If this is empty, they prefer different nodes.
affinity: {}
# The generated certificate for clients also contains the names in this domain.
clusterDomain: cluster.local
