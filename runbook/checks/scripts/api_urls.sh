# Arguments: kubeconfig files. Prints the URL of the API server in each.

for f in "$@"; do
  in_kubeconfig "$f" '.clusters[0].cluster.server'
  echo
done
:
