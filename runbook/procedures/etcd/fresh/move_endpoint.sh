# Further arguments: the old endpoint, the new one, then kubectl with its flags. Edits only the address, so all other
# edits in the three ConfigMaps stay. A kube-proxy that uses another address, such as a local proxy, keeps that one.

old=$(printf %s "$1" | sed 's/[].[]/\\&/g') new=$2
shift 2
edit() {
  namespace=$1 name=$2 change=$3
  shift 3
  before=$("$@" get configmap "$name" -n "$namespace" --ignore-not-found -o json) || return 1
  after=$(printf '%s\n' "$before" | sed "$change")
  [ "$after" = "$before" ] || printf '%s\n' "$after" | "$@" replace --validate=false -f -
}
server="s|server: https://$old\\\\n|server: https://$new\\\\n|g"
setting="s|controlPlaneEndpoint: [^\\\\]*\\\\n||; s|\\\\nkind: ClusterConfiguration\\\\n|&controlPlaneEndpoint: '$new'\\\\n|"
patiently edit kube-system kubeadm-config "$setting" "$@"
patiently edit kube-public cluster-info "$server" "$@"
patiently edit kube-system kube-proxy "$server" "$@"
patiently "$@" delete pod -n kube-system -l k8s-app=kube-proxy --wait=false
