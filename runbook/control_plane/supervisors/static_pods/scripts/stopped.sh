# Checks that the given components' manifests are removed, and prints the containers and pods that the runtime still
# has.
#
# Arguments: manifest directory, saved copies, components. Read-only.
: from find_manifest.sh "${manifest_name-}" find_manifest

set -u
from=$1
saved=$2
shift 2
boot=$(cat -- /proc/sys/kernel/random/boot_id) || exit 3
for name in "$@"; do
  find_manifest "$from" "$name.yaml" "$saved"
  [ ! -e "$from/$manifest_name" ] || { echo "$from/$manifest_name is still there"; exit 1; }
  [ -e "$saved/$name.yaml" ] || { echo "$saved/$name.yaml is missing"; exit 1; }
  [ ! -e "${saved%/*}/$name.stopping.$boot" ] || { echo "the kubelet may still start $name"; exit 1; }
done
crictl ps -a -o json --label io.kubernetes.pod.namespace=kube-system || exit 3
echo ----
crictl pods -o json --label io.kubernetes.pod.namespace=kube-system || exit 3
