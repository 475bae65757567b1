# Fails if etcd still lists this host's member.
#
# Somebody may have joined the host by hand while the run was halted. The host's own client port comes before etcdctl.
# Only a running etcd matters, and a removed one may end at any moment. Without an answer, it fails only if it is given
# time to try again.
: from members.sh "${id-}" "${patience-}" "${who-}" again look

port=$1
shift
while :; do
  if open=$(ss -Hltn sport = ":$port") && [ -z "$open" ]; then exit 0; fi
  if look "$@"; then break; fi
  [ "$patience" != 0 ] || exit 0
  again
done
[ -z "$id" ] || { echo "$who is a member of etcd again, as $id; type runbook rollback --give-up" >&2; exit 1; }
