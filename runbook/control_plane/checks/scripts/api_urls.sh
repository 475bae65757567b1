# Prints the URL of the API server in each of the given kubeconfig files.
: from kubeconfig.sh "${server-}" read_kubeconfig

for f in "$@"; do
  read_kubeconfig "$f"
  printf '%s\n' "${server-}"
done
