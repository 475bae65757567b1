# Prints the signs of other Kubernetes distributions on this host, and whether etcd runs as a pod or as a service.
#
# Arguments: manifests directory, then files and directories of other distributions.
: from find_manifest.sh "${manifest_name-}" find_manifest
: from k3s_server.sh of_rke2

dir=$1
shift
has() { find_manifest "$dir" "$1" ""; [ -e "$dir/$manifest_name" ] || [ -e "$dir/.$manifest_name.fenced" ]; }
if has etcd.yaml && ! of_rke2 "$dir"; then
  echo "pod etcd"
elif [ "$(systemctl is-active etcd 2> /dev/null)" = active ]; then
  echo "service etcd"
fi
has kube-apiserver.yaml && echo "pod kube-apiserver"
for p in "$@"; do [ -e "$p" ] && echo "sign $p"; done
:
