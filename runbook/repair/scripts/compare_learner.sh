# Prints how the learner's data differs from this member's, or nothing if it is the same.
#
# Read-only. Fails if that cannot be told yet.
#
# A learner gives no hash, only its status and serializable reads (``isRPCSupportedForLearner`` in etcd's v3rpc). A write
# that it has missed leaves it at a lower revision, and gives each later write another one.
: from members.sh "${client-}" "${id-}" "${learner-}" "${own-}" "${who-}" again look
: from must.sh must

field() { sed -n "s/^\"$1\" : \([0-9]*\)\$/\1/p"; }
status() { "$@" endpoint status -w fields; }
# The number of all keys, and the first ones with their revisions. For each of these, etcd reads the value too.
keys() {
  listing=$("$@" get '' --from-key --keys-only --limit=1000 --consistency=s "--rev=$revision" -w fields) || return 1
  printf '%s\n' "$listing" | must grep -aE '^"(Key|CreateRevision|ModRevision|Count)" ' | must cksum
}
while :; do
  look "$@" || exit 1
  [ -n "$id" ] && [ "$learner" = true ] || exit 0
  [ -z "$client" ] || break
  echo "$who has not started" >&2
  again
done
# A status is not of one moment. In this order, the log up to `goal` has all writes up to `revision`.
revision=$(status "$@" "$own" | field Revision)
goal=$(status "$@" "$own" | field RaftIndex)
[ -n "$revision" ] && [ -n "$goal" ] || exit 1
until has=$(status "$@" "--endpoints=$client" | field RaftAppliedIndex); [ "${has:-0}" -ge "$goal" ]; do
  echo "$who has applied the log up to ${has:-nothing}, of $goal" >&2
  again
done
reached=$(status "$@" "--endpoints=$client" | field Revision)
[ -n "$reached" ] || exit 1
if [ "$reached" -lt "$revision" ]; then
  echo "the same log has brought it to revision $reached instead of $revision"
  exit 0
fi
ours=$(keys "$@" "$own") && theirs=$(keys "$@" "--endpoints=$client") || exit 1
[ "$ours" = "$theirs" ] || echo "it has other keys at revision $revision"
