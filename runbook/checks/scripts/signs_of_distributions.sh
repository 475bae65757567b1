# Arguments: manifests directory, then files and directories of other distributions. Prints which of them exist, and
# whether etcd runs as a service.

dir=$1
shift
has() { [ -e "$dir/$1" ] || [ -e "$dir/.$1.fenced" ]; }
has etcd.yaml && ! of_rke2 "$dir" && echo "pod etcd"
has kube-apiserver.yaml && echo "pod kube-apiserver"
for p in "$@"; do [ -e "$p" ] && echo "sign $p"; done
[ "$(systemctl is-active etcd 2> /dev/null)" = active ] && echo "service etcd"
:
