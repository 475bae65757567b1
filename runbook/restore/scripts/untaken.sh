# Checks that nothing of take_source.sh is left: no working copy, no snapshot and no temporary etcd.
#
# Arguments: work directory, snapshot. Read-only.
# shellcheck disable=SC2062 # the pattern is quoted; the paths after it are meant to expand

set -u
work=$1
snapshot=$2
for f in "$work" "$snapshot" "$snapshot.taking" "$snapshot.taking.part"; do
  [ ! -e "$f" ] || { echo "$f is still there"; exit 1; }
done
running=$(grep -lszxF "-e--data-dir=$work/data" /proc/[0-9]*/cmdline) || [ $? -le 2 ] || exit 1
[ -z "$running" ] || { echo "an etcd still runs on $work/data ($running)"; exit 1; }
