# Prints a ConfigMap if it exists.
#
# Further arguments: a namespace, a name, then kubectl with its flags. Read-only.
: from patiently.sh patiently

namespace=$1 name=$2
shift 2
patiently "$@" get configmap "$name" -n "$namespace" --ignore-not-found -o json
