# Gives the etcd member the plan's peer URLs, or gives it back the ones that it had.
#
# Before etcdctl, it takes a file for the URLs that the member had, and `back` or "". With `back`, the member gets those
# again, and the file is removed.
: from commit_file.sh commit_file
: from members.sh "${id-}" "${learner-}" "${list-}" "${own-}" "${who-}" again look

kept=$1 back=$2 wanted=$urls
shift 2
fail() { echo "$1" >&2; exit 1; }
if [ -n "$back" ]; then
  [ -e "$kept" ] || exit 0
  wanted=$(cat -- "$kept")
fi
urls=- # only the name counts: another member may be listed at that address
while :; do
  if look "$@"; then
    [ -n "$id" ] || fail "etcd has no member $who"
    [ "$learner" != true ] || fail "$who is a learner, which older versions of etcd promote when its address changes"
    has=$(printf '%s\n' "$list" | grep "^$id, " | cut -d ' ' -f 4)
    [ "${has%,}" != "$wanted" ] || break
    if [ ! -e "$kept" ]; then
      printf '%s\n' "${has%,}" > "$kept.part" && commit_file "$kept.part" "$kept" || exit 1
    fi
    "$@" "$own" member update "$id" "--peer-urls=$wanted" && break
  fi
  again
done
[ -z "$back" ] || rm -f -- "$kept"
