# Runs the command that stops etcd, and saves etcd's database if it exists only in that process.
#
# Arguments: data directory, the one that etcd may use instead, WAL directory, the beginning of the path for the copy,
# etcd's peer port, `optional` or "", command. With `optional`, etcd is stopped even if nothing can be saved.
: from name_hidden_directories.sh "${old_ending-}"
: from open_databases.sh is_only_open open_databases

set -u
data=$1
other_data=$2
wal=$3
saved_prefix=$4
port=$5
optional=$6
shift 6
if [ -n "$optional" ]; then trap '' USR1; fi
database=
links=$(open_databases "$port")
for link in $links; do
  if is_only_open "$link" "$data" "$other_data"; then database=$link; fi
done
[ -n "$database" ] || exec "$@"

files=${database%/*}
pid=${files%/fd}
saved=$saved_prefix${pid##*/}$old_ending
# Copies an open file, with its owner and mode. An earlier copy stays until the new one is complete.
save_file() {
  original=$1
  copy=$2
  if cp -p -T -- "$original" "$copy.part" && sync -d -- "$copy.part" && mv -T -- "$copy.part" "$copy"; then
    sync -d -- "${copy%/*}"
    return
  fi
  rm -f -- "$copy.part"
  return 1
}
# The first copies prove that there is room, and remain if this script is killed.
save_while_running() {
  (umask 077 && mkdir -p -- "$saved/member/snap" "$saved/member/wal") || return
  chown -R --reference="$database" -- "$saved/member" || return
  save_file "$database" "$saved/member/snap/db" || return
  for link in "$files"/*; do
    path=$(readlink -- "$link") || continue
    path=${path% (deleted)}
    case $path in *.wal) save_file "$link" "$saved/member/wal/${path##*/}" || return ;; esac
  done
  sync -d -- "$saved/member" "$saved" "${saved%/*}"
}
if ! save_while_running; then
  [ -e "$saved/member/snap/db" ] || rm -rf -- "$saved"
  [ -z "$optional" ] || exec "$@"
  echo "etcd was not stopped: its database exists only in that process, and cannot be saved in ${saved%/*};" \
    "free space there, or give that data up with --ignore-check open-database" >&2
  exit 1
fi

# Only a copy from after the stop is consistent, so this script holds the two files open to which etcd writes.
last_log=
for path in "$saved"/member/wal/*.wal; do last_log=${path##*/}; done
log=$(find "$files" \( -lname "*/$last_log" -o -lname "*/$last_log (deleted)" \) -print -quit 2> /dev/null)
exec 5< "$database" 6< "${log:-/dev/null}"
"$@" 5<&- 6<&- || exit
save_file /proc/self/fd/5 "$saved/member/snap/db" || exit 0
if [ -n "$log" ]; then save_file /proc/self/fd/6 "$saved/member/wal/$last_log" || exit 0; fi

# If the data directory has no database, the copy takes that place, and is then treated like any other data. In every
# other case it stays in its hidden directory, and `runbook finish` keeps it.
[ -d "$data" ] && [ ! -e "$data/member/snap/db" ] || exit 0
for directory in "$data/member" "$data/member/snap" "$wal"; do
  [ ! -d "$directory" ] || continue
  mkdir -m 700 -- "$directory" && chown --reference="$saved/member" -- "$directory" || exit 0
done
for path in "$saved"/member/wal/*.wal; do
  [ ! -e "$path" ] || [ -e "$wal/${path##*/}" ] || save_file "$path" "$wal/${path##*/}" || exit 0
done
mv -T -- "$saved/member/snap/db" "$data/member/snap/db" || exit 0
sync -d -- "$data/member/snap" "$data/member" "$data" && rm -rf -- "$saved"
:
