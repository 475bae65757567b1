# Prints etcd's member list, from etcdctl or else from the member's peer port.
#
# Arguments: a peer URL, CA, certificate and key for it, then those of etcdctl.sh.
: from find_tool.sh choose
: from say.sh "${worst-}" have say
: for find_tool.sh "${manifests-}"

planned=$6
url=$1 ca=$2 cert=$3 key=$4 tool=$5 manifests=$7
have "$tool" || choose etcdctl "$planned" || tool=$planned
shift 7
say "$tool" "$@"
# Without a quorum etcdctl has no answer; the member's peer port tells what it knows itself.
if [ "$worst" -ne 0 ] && have curl; then
  say curl -sS --http1.1 --max-time 2 --cacert "$ca" --cert "$cert" --key "$key" "$url/members"
fi
