# Prints the evidence of where etcd's data really is: disks that are not mounted, and the database that etcd has open.
#
# Arguments: data directory, WAL directory, etcd's peer port, and optionally another root for /etc and the mount table.
# Read-only. Prints lines with tabs between the fields:
#   unmounted ...                      see mounts.sh; that disk would hold the data or the log
#   database                           the data directory has a database
#   open LINK PATH same|other          a database that the running etcd has open, and whether it is that one
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell
: from mounts.sh configured unmounted_above
: from must.sh must no_answer
: for mounts.sh "${mounts-}" "${root-}"

export LC_ALL=C
data=$1 wal=$2 port=$3 root=${4:-}

[ ! -s "$data/member/snap/db" ] || echo database
mounts=$(configured | must sort)
unmounted_above "$data/member/snap" follow
unmounted_above "$wal" follow

# A host may run other etcds. The member is the one that listens on its peer port, in the host's own network.
sockets=$(must awk -v port="$(printf ':%04X$' "$port")" '$4 == "0A" && $2 ~ port { print "socket:[" $10 "]" }' /proc/net/tcp*)
[ -n "$sockets" ] || exit 0
# find ends with 1 if a file is closed meanwhile.
open_files() { find "$process/fd" "$@" 2> /dev/null || [ $? = 1 ] || no_answer find; }
for process in /proc/[0-9]*; do
  { read -r name < "$process/comm"; } 2> /dev/null || continue
  case $name in etcd*) ;; *) continue ;; esac
  open_files -printf '%l\n' | must grep -x -F -e "$sockets" > /dev/null || continue
  open_files \( -lname '*/snap/db' -o -lname '*/snap/db (deleted)' \) | while read -r link; do
    # shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
    if [ "$link" -ef "$data/member/snap/db" ]; then is=same; elif [ -e "$link" ]; then is=other; else continue; fi
    printf 'open\t%s\t%s\t%s\n' "$link" "$(readlink -- "$link")" "$is"
  done
done
:
