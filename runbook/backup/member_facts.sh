# Argument: manifests directory. Print the API server's manifest in base64.

printf 'api %s\n' "$(head -c 1048576 -- "$1/kube-apiserver.yaml" 2> /dev/null | base64 -w 0)"
