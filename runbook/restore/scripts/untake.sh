# Stops the temporary etcd of take_source.sh, and deletes its working copy and its snapshot.
#
# Arguments: work directory, snapshot. An etcd that an earlier attempt left running is found by its data directory.
# shellcheck disable=SC2062 # the pattern is quoted; the paths after it are meant to expand

set -eu
work=$1
snapshot=$2
while left=$(grep -lszxF "-e--data-dir=$work/data" /proc/[0-9]*/cmdline || :) && [ -n "$left" ]; do
  for found in $left; do
    pid=${found%/*}
    kill -9 "${pid##*/}" 2>/dev/null || :
  done
  sleep 0.1
done
rm -rf -- "$work"
[ ! -d "${work%/*}" ] || sync -d -- "${work%/*}"
rm -f -- "$snapshot" "$snapshot.taking" "$snapshot.taking.part"
sync -d -- "${snapshot%/*}"
