# Further arguments: a namespace, a name, then kubectl with its flags. Prints that ConfigMap, if it exists. Read-only.

namespace=$1 name=$2
shift 2
patiently "$@" get configmap "$name" -n "$namespace" --ignore-not-found -o json
