# Finds an etcdctl, and prints the output of one of its commands.
#
# Arguments: the run's own etcdctl, the plan's, the kubelet's directory, and the arguments for it.
# shellcheck disable=SC2034 # find_tool.sh reads `manifests`

tool=$1 manifests=$3
have "$tool" || { read_image; choose etcdctl "$2" || tool=$2; }
shift 3
say "$tool" "$@"
