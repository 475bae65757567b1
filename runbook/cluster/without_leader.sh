# Arguments: the client and peer ports of all members, the option that shortens the wait, a number, that many words that
# ask this host's member for its status, then a question that needs a quorum. Read-only.
#
# A member without a leader accepts such a question, and lets it wait until its time is over. So does its API server. The
# question gets the option if the member says that it has no leader, and nothing here is connected to etcd on another
# host: then no election is under way, and the API server has no other member.

ports=$1 option=$2 count=$3
shift 3
is_alone() {
  listens='' connects=''
  for port in $ports; do
    listens="${listens:+$listens or }sport = :$port" connects="${connects:+$connects or }dport = :$port"
  done
  [ -n "$(ss -Hltn "( $listens )")" ] && sockets=$(ss -Htn state established "( $connects )") || return 1
  printf '%s\n' "$sockets" | while read -r _ _ here there; do [ "${here%:*}" = "${there%:*}" ] || exit 1; done
}
has_no_leader() {
  all=$# taken=0
  for word in "$@"; do
    taken=$((taken + 1))
    [ "$taken" -gt "$count" ] || set -- "$@" "$word"
  done
  shift "$all"
  timeout 2 "$@" | grep -qx '"Leader" : 0'
}
if { is_alone && has_no_leader "$@"; } 2> /dev/null; then set -- "$@" "$option"; fi
shift "$count"
exec "$@"
