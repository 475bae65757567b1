# Removes the member from etcd if it is still a learner.
# shellcheck disable=SC2154 # members.sh sets the variables

while :; do
  if look "$@"; then
    [ -n "$id" ] && [ "$learner" = true ] || exit 0
    "$@" "$own" member remove "$id" && exit 0
  fi
  again
done
