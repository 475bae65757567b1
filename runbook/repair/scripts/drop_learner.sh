# Removes the member from etcd if it is still a learner.
: from members.sh "${id-}" "${learner-}" "${own-}" again look

while :; do
  if look "$@"; then
    [ -n "$id" ] && [ "$learner" = true ] || exit 0
    "$@" "$own" member remove "$id" && exit 0
  fi
  again
done
