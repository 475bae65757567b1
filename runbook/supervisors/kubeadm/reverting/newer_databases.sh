# Arguments: a data directory, then other directories. Read-only. Prints those of the others, and of its neighbours, with
# a database that was written later than its own.

own=$1
shift
[ -e "$own/member/snap/db" ] || exit 0
for other in "$@" "${own%/*}"/*etcd* /var/lib/*etcd*; do
  [ -e "$other/member/snap/db" ] || continue
  [ -z "$(must find -H "$other/member/snap/db" -newer "$own/member/snap/db")" ] || printf '%s\n' "$other"
done | must sort -u | head -n 5
