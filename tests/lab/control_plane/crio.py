"""Give a lab's host CRI-O beside an idle containerd. skopeo fills the store, with CRI-O's own storage library."""

ENDPOINT = "unix:///var/run/crio/crio.sock"
NAME_IT = f"""cat > /var/lib/kubelet/config.yaml <<END
staticPodPath: /etc/kubernetes/manifests
containerRuntimeEndpoint: {ENDPOINT}
END"""
INSTALL = r"""set -e
mkdir -p /etc/crio /etc/systemd/system /root/image/usr/local/bin
cd /root/image
# As in etcd's real image, each program has its own layer.
for name in etcd etcdctl etcdutl; do
  ln -s /opt/runbook-lab/bin/$name usr/local/bin
  tar -chf $name.tar usr/local/bin/$name
done
store() {
  skopeo --insecure-policy copy -q "tarball:$1" \
    "containers-storage:[overlay@/var/lib/containers/storage+/run/containers:overlay.mount_program=/bin/false]$2"
}
tar -cf other.tar -C /etc hosts
for image in $(sed -n 's/^ *image: //p' /etc/kubernetes/manifests/*.yaml | sort -r); do
  case $image in */etcd:*) store etcd.tar:etcdctl.tar:etcdutl.tar "$image" ;; *) store other.tar "$image" ;; esac
done
rm -r /root/image /usr/local/bin/etcdctl /usr/local/bin/etcdutl
cd /etc/systemd/system
cat > /etc/crio/run <<'END'
mkdir -p /run/crio; touch /run/crio/crio.sock; trap 'rm /run/crio/crio.sock' TERM; sleep infinity
END
printf '[Service]\nExecStart=/bin/sh /etc/crio/run\n' > crio.service
printf '[Service]\nExecStart=/bin/sleep infinity\n' > containerd.service
systemctl daemon-reload
systemctl start crio containerd
"""
