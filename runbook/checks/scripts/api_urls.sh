# Arguments: kubeconfig files. Prints the URL of the API server in each.

for f in "$@"; do
  read_kubeconfig "$f"
  printf '%s\n' "${server-}"
done
