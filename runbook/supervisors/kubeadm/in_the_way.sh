# Prints each file that shows that a new machine is, or was, part of a cluster.
#
# Further arguments: etcd's data directory, its WAL directory or "". Read-only.
# shellcheck disable=SC2154 # blank_host.sh sets the variables

{
  shared_files
  issued_files
  printf '%s\n' "$manifests"/* "$manifests"/.*.removed "$1/member" "${2:-$1}"/*.wal
  printf '/var/lib/kubelet/%s\n' config.yaml instance-config.yaml kubeadm-flags.env pki/kubelet-client-current.pem
} | while IFS= read -r file; do
  [ ! -e "$file" ] || printf '%s\n' "$file"
done
