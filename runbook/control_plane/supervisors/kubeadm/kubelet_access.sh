# Creates the ClusterRoleBinding with which the API server reaches the kubelets, if the server's certificate has no
# group.
#
# Arguments: the directory of issue_files.sh, the API server's certificate for the kubelets, seconds to keep trying, the
# binding's name, the binding as JSON, then kubectl with its flags. An API server refuses much in its first seconds, and
# other hosts do the same.

set -u
issued=$1
certificate=$2
seconds=$3
name=$4
binding=$5
end=$(( $(cut -d. -f1 /proc/uptime) + seconds ))
shift 5
[ -e "$issued/done" ] || exit 0
case $(openssl x509 -noout -subject -nameopt RFC2253 -in "$certificate" 2> /dev/null) in *[=,\ ]O=*) exit 0 ;; esac
bindings=/apis/rbac.authorization.k8s.io/v1/clusterrolebindings
until "$@" get --raw "$bindings/$name" > /dev/null 2>&1; do
  said=$(printf '%s\n' "$binding" | "$@" create --raw "$bindings" -f - 2>&1) && exit 0
  [ "$(cut -d. -f1 /proc/uptime)" -lt "$end" ] || { echo "cannot create the ClusterRoleBinding $name: $said" >&2; exit 1; }
  sleep 1
done
