# yaml-language-server: $schema=./backup.schema.json
# For your editor, write that file beside this one: runbook schema backup > backup.schema.json
# Takes snapshots of etcd. Written by `runbook init` 0.11.0, 2027-01-09 18:37 UTC, from these hosts:
# - root@10.0.1.10: m1; etcd 3.5.16 answers, image 3.5.15-0; API server answers, Kubernetes 1.30.14
# All values are from these hosts, unless a comment says otherwise. Review them, then:
#
#   runbook snapshot save backup.yaml
#   runbook snapshot schedule backup.yaml --systemd -o units
#
apiVersion: runbook/v1
kind: EtcdBackup
metadata:
  # the suffix distinguishes this cluster from others; snapshots, systemd units and metrics get this name
  name: kubernetes-929df0
spec:
  store:
    # REPLACE this directory on your machine with your store: s3://BUCKET/PREFIX, gs://, az://, or
    # host://NODE/DIRECTORY. Credentials come from the environment.
    url: file:///var/backups/etcd
  compress: true
  encrypt:
    # keep a copy of /srv/incident/backup.key away from this machine and the cluster: without it, no snapshot can be
    #   restored
    recipients: ["age1tfkxhpg9a40n8j58dv89sgw0hp0hzd0relt09w6d98fe2wpuaygsl6ls80"]
  # the private key that signs the backups; a restore does not need it, so do not hand it out
  sign: /srv/incident/backup-signing.key
  # its public key, whose signature restores and drills require
  signedBy: ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAICuytfILskmPCPDUOV1pQHgMhO4RFZc3tyBJlUxiG6Ph"]
  bundle: false  # true also stores the CAs, so that new machines can replace lost ones
  schedule:
    pace: production  # busy: every hour, production: every six hours, staging: every day
    etcdImage: images.lab.invalid/etcd:3.5.15-0  # the image of the cluster's etcd
  nodes:
    - name: m1
      host: 10.0.1.10
      peerURLs: ["https://10.0.1.10:2380"]
      clientURLs: ["https://10.0.1.10:2379"]
  ssh:
    user: root
    port: 22
    identityFile: /run/runbook-lab/released-0-11-0/id_ed25519
    knownHostsFile: /run/runbook-lab/released-0-11-0/known_hosts
    jump: ""
    sudo: auto  # auto: only if the user is not root
    connectTimeout: 10s
  # m1: etcdutl 3.5.16
  tools:
    etcdctl: etcdctl
    etcdutl: etcdutl
    upload: ""  # directory on your machine with etcdctl, etcdutl or crictl, if needed
  paths:
    # m1: kubeadm's default, because the kubelet's config.yaml is not readable
    manifests: /etc/kubernetes/manifests
    dataDir: /var/lib/etcd
    walDir: ""
    etcdCA: /etc/kubernetes/pki/etcd/ca.crt
    etcdCert: /etc/kubernetes/pki/etcd/server.crt
    etcdKey: /etc/kubernetes/pki/etcd/server.key
    kubeconfig: /etc/kubernetes/admin.conf
    workspace: /var/lib/etcd-runbook
