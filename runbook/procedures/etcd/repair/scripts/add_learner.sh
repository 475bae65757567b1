# Adds the member to etcd as a learner, which has no vote and so cannot cost the quorum.
# shellcheck disable=SC2154 # members.sh sets the variables

while :; do
  if look "$@"; then
    [ -z "$id" ] || exit 0
    "$@" "$own" member add "$who" --learner "--peer-urls=$urls" > /dev/null && exit 0
  fi
  again
done
