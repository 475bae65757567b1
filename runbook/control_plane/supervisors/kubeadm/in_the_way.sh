# Prints each file that shows that a new machine is, or was, part of a cluster.
#
# Further arguments: etcd's data directory, its WAL directory or "". Read-only.
: from blank_host.sh "${manifests-}" issued_files shared_files

data=$1
wal=${2-}
{
  shared_files
  issued_files
  printf '%s\n' "$manifests"/* "$manifests"/.*.removed "$data/member" "${wal:-$data}"/*.wal
  printf '/var/lib/kubelet/%s\n' config.yaml instance-config.yaml kubeadm-flags.env pki/kubelet-client-current.pem
} | while IFS= read -r file; do
  [ ! -e "$file" ] || printf '%s\n' "$file"
done
