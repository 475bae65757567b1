# Defines `open_databases PORT`, which prints the links in /proc to the database that the member's etcd has open.
#
# PORT is etcd's peer port or client port. Read-only.
# shellcheck disable=SC2016 # the `$` in single quotes is not meant for this shell
: from must.sh must no_answer

# find ends with 1 if a file is closed meanwhile.
open_files() { find "$process/fd" "$@" 2> /dev/null || [ $? = 1 ] || no_answer find; }
open_databases() {
  # A host may run other etcds. The member is the one that listens on this port, in the host's own network.
  sockets=$(must awk -v port="$(printf ':%04X$' "$1")" '$4 == "0A" && $2 ~ port { print "socket:[" $10 "]" }' /proc/net/tcp*)
  [ -n "$sockets" ] || return 0
  for process in /proc/[0-9]*; do
    { read -r name < "$process/comm"; } 2> /dev/null || continue
    case $name in etcd*) ;; *) continue ;; esac
    open_files -printf '%l\n' | must grep -x -F -e "$sockets" > /dev/null || continue
    open_files \( -lname '*/snap/db' -o -lname '*/snap/db (deleted)' \)
  done
}
# `is_only_open LINK DIRECTORY...`: the file is neither in one of these data directories, nor where etcd has opened it.
# It was deleted, or is inside etcd's container. So it ends with the process.
# shellcheck disable=SC3013 # dash, bash and BusyBox have -ef
is_only_open() {
  open_link=$1
  shift
  [ -e "$open_link" ] || return 1
  for open_directory in "$@"; do
    [ ! "$open_link" -ef "$open_directory/member/snap/db" ] || return 1
  done
  [ ! "$open_link" -ef "$(readlink -- "$open_link")" ]
}
