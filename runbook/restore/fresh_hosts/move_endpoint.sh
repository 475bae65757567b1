# Sends the ConfigMaps with the new API endpoint to the cluster, and restarts kube-proxy.
#
# Further arguments: how the paths of the edited ConfigMaps begin, then kubectl with its flags. An empty file means that
# its ConfigMap stays as it is.
: from patiently.sh patiently

edited=$1
shift
for file in "$edited"*.json; do
  [ ! -s "$file" ] || patiently "$@" replace --validate=false -f "$file"
  rm -f -- "$file" "$file.proven"
done
patiently "$@" delete pod -n kube-system -l k8s-app=kube-proxy --wait=false
