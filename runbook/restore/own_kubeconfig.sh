# Writes a kubeconfig for this host's own API server, for a custom step.
#
# A virtual IP or a load balancer may take longer to come back. Arguments: the host's kubeconfig, the new file, the
# server, the name in its certificate. If kubectl cannot use the original, the step gets that one. It may need none, and
# otherwise shows kubectl's error.

original=$1
kubeconfig=$2
server=$3
server_name=$4
rm -f -- "$kubeconfig" "$kubeconfig.lock"
{
  kubectl config view --kubeconfig "$original" --raw --minify --flatten > "$kubeconfig" &&
    cluster=$(kubectl config view --kubeconfig "$kubeconfig" -o 'jsonpath={.clusters[0].name}') &&
    kubectl config set-cluster --kubeconfig "$kubeconfig" --server "$server" --tls-server-name "$server_name" \
      -- "$cluster" > /dev/null
} || ln -sf -- "$original" "$kubeconfig"
