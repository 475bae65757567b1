# Fails if etcd lists the member; see members.sh. Somebody may have joined the host by hand while the run was halted.
# Without an answer, it fails only if it is given time to try again.
# shellcheck disable=SC2154 # members.sh sets the variables

until look "$@"; do
  [ "$patience" != 0 ] || exit 0
  again
done
[ -z "$id" ] || { echo "$who is a member of etcd again, as $id; type runbook rollback --give-up" >&2; exit 1; }
