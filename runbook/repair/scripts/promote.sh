# Promotes the learner to a voting member, once it has applied all that this member had at the start.
#
# etcd alone would promote it at 90 % of the leader's log.
: from members.sh "${client-}" "${id-}" "${learner-}" "${own-}" "${who-}" again look

applied() { "$@" endpoint status -w fields | sed -n 's/^"RaftAppliedIndex" : \([0-9]*\)$/\1/p'; }
goal=
while :; do
  if look "$@"; then
    [ -n "$id" ] || { echo "$who is not in the member list" >&2; exit 1; }
    [ "$learner" = true ] || exit 0
    goal=${goal:-$(applied "$@" "$own")}
    has=$([ -z "$client" ] || applied "$@" "--endpoints=$client")
    if [ -n "$goal" ] && [ "${has:-0}" -ge "$goal" ]; then
      "$@" "$own" member promote "$id" && exit 0
    else
      echo "$who has applied the log up to ${has:-nothing}, of ${goal:-an unknown index}" >&2
    fi
  fi
  again
done
