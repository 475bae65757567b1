# Removes the member from etcd.
#
# A leader first hands over, which saves an election; any other member refuses.
: from members.sh "${client-}" "${id-}" "${own-}" again look

while :; do
  if look "$@"; then
    [ -n "$id" ] || exit 0
    if [ -n "$client" ] && heir=$("$@" "$own" endpoint status | cut -d ' ' -f 2); then
      "$@" "--endpoints=$client" --command-timeout=2s move-leader "${heir%,}" > /dev/null 2>&1
    fi
    "$@" "$own" member remove "$id" && exit 0
  fi
  again
done
