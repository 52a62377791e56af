# docs/server/kubernetes.md explains how to install, resize, repair and restore the cluster.

image:
  # Required: the repository to which you have copied the image.
  repository: ""
  # The default is the version of this chart.
  tag: ""
imagePullSecrets: []

# The number of members. Three members tolerate one failure, and five tolerate two.
replicas: 3
# Leave this at 0 to create a cluster. Once the cluster runs, set it to the number of members with
# which the cluster began. A pod with an empty volume can then only join, and never begins a second
# cluster. Until then, `replicas` cannot change.
initialReplicas: 0

storage:
  size: 8Gi
  # If this is empty, the volumes have the default storage class.
  className: ""
  # The data directory on each volume. Change it only to start from a restored backup.
  folder: quorate

tls:
  # A secret with tls.crt, tls.key and ca.crt. With it, members and clients need certificates of this
  # CA. TLS cannot be turned on or off after the installation.
  secretName: ""

# Further flags of `quorate serve`, such as --auto-compaction-retention=8.
extraArgs: []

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
# If this is empty, the members prefer different nodes.
affinity: {}
