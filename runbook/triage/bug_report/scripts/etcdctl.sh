# Finds an etcdctl, and prints the output of one of its commands.
#
# Arguments: the run's own etcdctl, the plan's, the kubelet's directory, and the arguments for it.
: from find_tool.sh choose
: from say.sh have say
: for find_tool.sh "${manifests-}"

planned=$2
tool=$1 manifests=$3
have "$tool" || choose etcdctl "$planned" || tool=$planned
shift 3
say "$tool" "$@"
