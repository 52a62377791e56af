# A static pod that records every change of a kubeadm cluster's etcd, and copies the backup to
# another place. It needs no API server. docs/server/back-up-etcd.md explains the set-up.
apiVersion: v1
kind: Pod
metadata:
  name: etcd-backup
  namespace: kube-system
spec:
  hostNetwork: true
  containers:
    - name: recorder
      image: REGISTRY/quorate:0.1.0
      command: [quorate, backup, run, /backup, --retention=7d, --listen-metrics=127.0.0.1:2383]
      env:
        - {name: ETCDCTL_ENDPOINTS, value: "https://127.0.0.1:2379"}
        - {name: ETCDCTL_CACERT, value: /pki/ca.crt}
        - {name: ETCDCTL_CERT, value: /pki/client.crt}
        - {name: ETCDCTL_KEY, value: /pki/client.key}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
      securityContext: &security
        runAsUser: 0  # only root can read etcd's key
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
        readOnlyRootFilesystem: true
      volumeMounts:
        - {name: backup, mountPath: /backup}
        - {name: tmp, mountPath: /tmp}
        - {name: ca, mountPath: /pki/ca.crt, readOnly: true}
        - {name: certificate, mountPath: /pki/client.crt, readOnly: true}
        - {name: key, mountPath: /pki/client.key, readOnly: true}
    - name: rclone
      image: rclone/rclone:1.68
      # A failed copy ends the container, so that it shows up as a restart.
      command:
        - sh
        - -ec
        - |
          trap exit TERM
          while true; do
            rclone copy /backup backup: --exclude '*.open' --exclude '*.part' --exclude /lock
            sleep 60 & wait
          done
      env:
        - {name: RCLONE_CONFIG, value: /config/rclone.conf}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
      securityContext: *security
      volumeMounts:
        - {name: backup, mountPath: /backup, readOnly: true}
        - {name: rclone, mountPath: /config}  # rclone saves renewed tokens here
  volumes:
    - {name: backup, hostPath: {path: /var/backups/etcd, type: DirectoryOrCreate}}
    - {name: rclone, hostPath: {path: /etc/etcd-backup, type: Directory}}
    - {name: tmp, emptyDir: {}}
    - {name: ca, hostPath: {path: /etc/kubernetes/pki/etcd/ca.crt, type: File}}
    - {name: certificate, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.crt, type: File}}
    - {name: key, hostPath: {path: /etc/kubernetes/pki/etcd/healthcheck-client.key, type: File}}
