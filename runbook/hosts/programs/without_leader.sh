# Runs a read-only request that needs a quorum, with a short timeout if this host's etcd member has no leader or no
# data.
#
# Arguments: the client and peer ports of all members, `etcd`, `api` or `nodes`, a number, that many words of an etcdctl
# for this host's member, then a question that needs a quorum: to etcd, to the API server, or to the API server
# for its Nodes.
#
# A member without a leader accepts such a question, and lets it wait until its time is over. So does its API server. The
# question gets only a moment if the member says that it has no leader, and nothing here is connected to etcd on another
# host: then no election is under way, and the API server has no other member. The kernel keeps a connection to a host
# that has left the network for a quarter of an hour. After five retransmissions in a row, which take more than six
# seconds, such a connection does not count. Neither does an idle one whose last three keepalive probes had no answer.
#
# An API server whose etcd has started again empty may hang too, or refuse the admin. It has no Node to show but those in
# its cache, and these come at once.
: from ask_briefly.sh ask_briefly
: from find_prefix.sh find_prefix

ports=$1 about=$2 count=$3
shift 3
listens='' connects=''
for port in $ports; do
  listens="${listens:+$listens or }sport = :$port" connects="${connects:+$connects or }dport = :$port"
done
is_alone() {
  sockets=$(ss -Htno state established "( $connects )") || return 1
  printf '%s\n' "$sockets" | while read -r _ _ here there timer; do
    case $timer in 'timer:(on,'*,[5-9]')' | 'timer:(on,'*,[1-9][0-9]')') continue ;; esac
    case $timer in 'timer:(keepalive,'*,[3-9]')') continue ;; esac
    [ "${here%:*}" = "${there%:*}" ] || exit 1
  done
}
has_no_node() {
  found=$("$@" get "$prefix/minions/" --prefix --keys-only --limit=1 --consistency=s) && [ -z "$found" ]
}
lacks() {
  all=$# taken=0 prefix=/registry
  for word in "$@"; do
    taken=$((taken + 1))
    [ "$taken" -gt "$count" ] || set -- "$@" "$word"
  done
  shift "$all"
  set -- timeout 2 "$@"
  [ -n "$(ss -Hltn "( $listens )")" ] || return
  if is_alone && "$@" endpoint status -w fields | grep -qx '"Leader" : 0'; then
    echo leader
  elif [ "$about" = nodes ] && has_no_node "$@" && prefix=$(find_prefix "$@"); then
    if [ "$prefix" = /registry ] || has_no_node "$@"; then echo data; fi
  fi
}
lacking=$(lacks "$@" 2> /dev/null)
shift "$count"
case $about/$lacking in
  etcd/leader) exec "$@" --command-timeout=500ms ;;
  api/leader | nodes/leader) ask_briefly 1s "$@" ;;
  nodes/data)
    ask_briefly 2s "$@"
    code=$?
    exit "$((code == 1 ? 69 : code))" ;;
  *) exec "$@" ;;
esac
