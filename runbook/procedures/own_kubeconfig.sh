# Writes a kubeconfig for this host's own API server, for a custom step.
#
# A virtual IP or a load balancer may take longer to come back. Arguments: the host's kubeconfig, the new file, the
# server, the name in its certificate. If kubectl cannot use the original, the step gets that one. It may need none, and
# otherwise shows kubectl's error.

rm -f -- "$2" "$2.lock"
{
  kubectl config view --kubeconfig "$1" --raw --minify --flatten > "$2" &&
    cluster=$(kubectl config view --kubeconfig "$2" -o 'jsonpath={.clusters[0].name}') &&
    kubectl config set-cluster --kubeconfig "$2" --server "$3" --tls-server-name "$4" -- "$cluster" > /dev/null
} || ln -sf -- "$1" "$2"
