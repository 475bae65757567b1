# Builds a lost control plane on three new machines, from a snapshot and its bundle. See docs/other-clusters.md.
# `runbook init --fresh-hosts` writes such a plan, with the list of the bundle's files. plans/ha.yaml has the other keys.
apiVersion: runbook/v1
kind: EtcdRestore
metadata:
  name: prod-eu1
spec:
  snapshot:
    from: "s3://example-backups/prod-eu1?latest=verified"
  nodes:
    - {name: cp4, host: cp4.internal, peerURLs: ["https://10.0.2.10:2380"]}
    - {name: cp5, host: cp5.internal, peerURLs: ["https://10.0.2.11:2380"]}
    - {name: cp6, host: cp6.internal, peerURLs: ["https://10.0.2.12:2380"]}
  workers: []
  restore:
    freshHosts:
      endpoint: api.internal:6443       # where kubelets and clients reach the API afterwards
      oldEndpoint: api.internal:6443    # where they reached it before
      oldServers: ["10.0.1.10:6443", "10.0.1.11:6443", "10.0.1.12:6443"]    # the lost API servers; they must be down
      removeNodes: [cp1, cp2, cp3]      # the lost Nodes, which the run deletes from the restored cluster
      taint: true                       # keep ordinary pods off the new Nodes
      newManifests: [kube-apiserver]    # manifests that the backup lacks, which kubeadm writes; a bundle lacks none
      fromMirrorPods:                   # with newManifests: the settings to take from the snapshot's mirror pods
        - manifest: /etc/kubernetes/manifests/kube-apiserver.yaml
          checksum: "0000000000000000000000000000000000000000000000000000000000000000"
          images: []
          flags: ["--audit-log-path"]
          removedFlags: []
          env: [HTTPS_PROXY]
          hostPaths: [/var/log/audit]
          emptyDirs: []
          hostAliases: []
          probes: []
          fields: [container.resources]
      quotaBackendBytes: 0              # etcd's quota on the new machines; 0 keeps the quota of the manifest
      files:                            # all of the bundle's files, except kubeadm's four manifests
        - /etc/kubernetes/pki/ca.crt
        - /etc/kubernetes/pki/ca.key
        - /etc/kubernetes/pki/etcd/ca.crt
        - /etc/kubernetes/pki/etcd/ca.key
        - /etc/kubernetes/pki/front-proxy-ca.crt
        - /etc/kubernetes/pki/front-proxy-ca.key
        - /etc/kubernetes/pki/sa.key
        - /etc/kubernetes/pki/sa.pub
