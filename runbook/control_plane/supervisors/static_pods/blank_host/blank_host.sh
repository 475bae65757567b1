# Defines functions for a host that has lost kubeadm's files.
#
# Each script begins with the arguments: manifest directory, and the three directories of renewable.sh. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest

manifests=$1 of_etcd=$2 pki=$3 configs=$4
shift 4
PODS='etcd.yaml kube-apiserver.yaml kube-controller-manager.yaml kube-scheduler.yaml'
# What all control planes share. Without sa.key, kubeadm would silently make another one.
shared_files() {
  printf '%s\n' "$pki/ca.crt" "$pki/ca.key" "$pki/front-proxy-ca.crt" "$pki/front-proxy-ca.key" "$of_etcd/ca.crt" \
    "$of_etcd/ca.key" "$pki/sa.key" "$pki/sa.pub"
}
issued_files() {
  for stem in "$pki/apiserver" "$pki/apiserver-etcd-client" "$pki/apiserver-kubelet-client" "$pki/front-proxy-client" \
    "$of_etcd/server" "$of_etcd/peer" "$of_etcd/healthcheck-client"; do
    printf '%s\n' "$stem.crt" "$stem.key"
  done
  printf '%s\n' "$configs/admin.conf" "$configs/kubelet.conf" "$configs/controller-manager.conf" "$configs/scheduler.conf"
}
# kubeadm would keep a certificate for another address, so a host is blank only without any of these files.
is_blank() {
  for pod in $PODS; do
    find_manifest "$manifests" "$pod" ""
    for file in "$manifest_name" ".$manifest_name.removed" ".$manifest_name.fenced"; do
      [ ! -e "$manifests/$file" ] || return 1
    done
  done
  { shared_files; issued_files; } | while IFS= read -r file; do [ ! -e "$file" ] || exit 1; done
}
