# Arguments: data directory, WAL directory, etcd's peer port, and optionally another root for /etc and the mount table.
# Read-only. Prints lines with tabs between the fields:
#   unmounted ...                      see mounts.sh; that disk would hold the data or the log
#   database                           the data directory has a database
#   open LINK PATH same|other          a database that the running etcd has open, and whether it is that one
# shellcheck disable=SC2034 # mounts.sh reads `root` and `mounts`

export LC_ALL=C
data=$1 wal=$2 port=$3 root=${4:-}

[ ! -s "$data/member/snap/db" ] || echo database
mounts=$(configured | sort)
unmounted_above "$data/member/snap" follow
unmounted_above "$wal" follow

# A host may run other etcds. The member is the one that listens on its peer port, in the host's own network.
sockets=$(cat /proc/net/tcp /proc/net/tcp6 2> /dev/null |
  awk -v port="$(printf ':%04X$' "$port")" '$4 == "0A" && $2 ~ port { print "socket:[" $10 "]" }')
[ -n "$sockets" ] || exit 0
for process in /proc/[0-9]*; do
  { read -r name < "$process/comm"; } 2> /dev/null || continue
  case $name in etcd*) ;; *) continue ;; esac
  find "$process/fd" -printf '%l\n' 2> /dev/null | grep -q -x -F -e "$sockets" || continue
  find "$process/fd" \( -lname '*/snap/db' -o -lname '*/snap/db (deleted)' \) 2> /dev/null | while read -r link; do
    own=$(stat -L -c '%d %i' -- "$link" 2> /dev/null) || continue
    if [ "$own" = "$(stat -L -c '%d %i' -- "$data/member/snap/db" 2> /dev/null)" ]; then is=same; else is=other; fi
    printf 'open\t%s\t%s\t%s\n' "$link" "$(readlink -- "$link")" "$is"
  done
done
:
