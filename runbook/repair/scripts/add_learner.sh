# Adds the member to etcd as a learner, which has no vote and so cannot cost the quorum.
: from members.sh "${id-}" "${own-}" "${urls-}" "${who-}" again look

while :; do
  if look "$@"; then
    [ -z "$id" ] || exit 0
    "$@" "$own" member add "$who" --learner "--peer-urls=$urls" > /dev/null && exit 0
  fi
  again
done
