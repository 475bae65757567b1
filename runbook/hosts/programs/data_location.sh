# Prints the evidence of where etcd's data really is: disks that are not mounted, and the database that etcd has open.
#
# Arguments: data directory, WAL directory, etcd's peer port, and optionally another root for /etc and the mount table.
# Read-only. Prints lines with tabs between the fields:
#   unmounted ...                      see mounts.sh; that disk would hold the data or the log
#   database                           the data directory has a database
#   open LINK PATH same|other          a database that the running etcd has open, and whether it is that one
#   only BYTES BLOCKS BLOCK_SIZE       that database ends with the process: the size of etcd's files, and the free space
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell
: from mounts.sh configured unmounted_above
: from must.sh must
: from open_databases.sh is_only_open open_databases
: for mounts.sh "${mounts-}" "${root-}"

export LC_ALL=C
data=$1 wal=$2 port=$3 root=${4:-}

[ ! -s "$data/member/snap/db" ] || echo database
mounts=$(configured | must sort)
unmounted_above "$data/member/snap" follow
unmounted_above "$wal" follow

open_databases "$port" | while read -r link; do
  # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
  if [ "$link" -ef "$data/member/snap/db" ]; then is=same; elif [ -e "$link" ]; then is=other; else continue; fi
  printf 'open\t%s\t%s\t%s\n' "$link" "$(readlink -- "$link")" "$is"
  is_only_open "$link" "$data" || continue
  place=$data
  while [ ! -d "$place" ]; do place=$(must dirname -- "$place"); done
  size=$(find -L "${link%/*}" -mindepth 1 -maxdepth 1 -type f -printf '%s\n' 2> /dev/null | must awk '{ sum += $1 } END { printf "%.0f", sum }')
  printf 'only\t%s\t%s\n' "$size" "$(must stat -f --printf '%a\t%S' -- "$place")"
done
:
