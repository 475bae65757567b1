# Arguments: data directory, WAL directory, etcd's peer port, and optionally another root for /etc and the mount table.
# Read-only. Prints lines with tabs between the fields:
#   unmounted POINT FILE auto|noauto   FILE puts a disk at POINT, which would hold the data or the log
#   database                           the data directory has a database
#   open LINK PATH same|other          a database that the running etcd has open, and whether it is that one

export LC_ALL=C
data=$1 wal=$2 port=$3 root=${4:-} tab=$(printf '\t')

# Prints POINT, FILE, SOURCE and OPTIONS. A distribution ships units that nobody has enabled, such as tmp.mount.
configured() {
  awk '$1 !~ /^#/ && $2 ~ /^\// { line = $2 "\t/etc/fstab\t" $1 "\t" $4; gsub(/\\040/, " ", line); print line }' \
    "$root/etc/fstab"
  own=$root/etc/systemd/system
  for file in "$own"/*.mount "$own"/*.wants/*.mount "$own"/*.requires/*.mount "$root"/run/systemd/system/*.mount; do
    [ -f "$file" ] && [ ! -c "$own/${file##*/}" ] || continue
    FILE=${file#"$root"} awk -F '[ \t]*=[ \t]*' '{ gsub(/^[ \t]+|[ \t\r]+$/, ""); is[$1] = $2 }
      END { if (is["Where"]) print is["Where"] "\t" ENVIRON["FILE"] "\t" is["What"] "\t" is["Options"] }' "$file"
  done
} 2> /dev/null

is_mounted() {
  POINT=$1 awk '{ point = $5; gsub(/\\040/, " ", point) }
    point == ENVIRON["POINT"] && !/ - autofs / { found = 1 } END { exit !found }' "$root/proc/self/mountinfo"
}

# Arguments: a path, and whether to follow a bind mount to its source. Unrelated mount points are left alone, because
# that would hang on a dead NFS server.
unmounted_above() {
  real=$(readlink -m -- "$1")
  printf '%s\n' "$mounts" | while IFS=$tab read -r point file source options; do
    point=${point%/}
    case $1/$real/ in */"${point##*/}"/*) ;; *) continue ;; esac
    [ -n "$point" ] || continue
    point=$(readlink -m -- "$point")
    case $real/ in "$point"/*) ;; *) continue ;; esac
    case $2,$options, in follow*,bind,* | follow*,rbind,*) unmounted_above "$source" no ;; esac
    case ,$options, in *,x-systemd.automount,*) when=auto ;; *,noauto,*) when=noauto ;; *) when=auto ;; esac
    is_mounted "$point" || printf 'unmounted\t%s\t%s\t%s\n' "$point" "$file" "$when"
  done
}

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
