# Runs on the donor; the arguments are those of pack_files.sh. Prints what the donor lacks, the other files that it would
# give, and the newcomer's etcd.yaml and kube-apiserver.yaml. A line `#runbook` ends each of the four.
# shellcheck disable=SC2154 # blank_host.sh sets the variables

own=$1 address=$2 node=$3 members=$4
shift 4
end() { printf '\n#runbook\n'; }
lacking
if ! said=$(config_map kubeadm-config ClusterConfiguration "$@" 2>&1); then
  printf 'an API server that answers (%s)\n' "$(printf '%s\n' "$said" | tail -n 1)"
elif ! printf '%s\n' "$said" | grep -q '^apiVersion:'; then
  echo "the ClusterConfiguration in the ConfigMap kubeadm-config"
elif printf '%s\n' "$said" | grep '^certificatesDir:' | grep -qvxF "certificatesDir: $pki"; then
  echo "$pki as the certificatesDir of the ConfigMap kubeadm-config"
fi
end
{ named_files; mounted_files; } 2> /dev/null | sort -u
end
for pod in etcd.yaml kube-apiserver.yaml; do
  adapted "$pod" "$own" "$address" "$node" "$members" 2> /dev/null
  end
done
