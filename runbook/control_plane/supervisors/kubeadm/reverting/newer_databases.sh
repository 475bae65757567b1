# Prints the other data directories on this host whose database was written later than that of the given one.
#
# Arguments: a data directory, then other directories. Read-only. Its neighbours are searched too.
: from must.sh must

own=$1
shift
[ -e "$own/member/snap/db" ] || exit 0
for other in "$@" "${own%/*}"/*etcd* /var/lib/*etcd*; do
  [ -e "$other/member/snap/db" ] || continue
  [ -z "$(must find -H "$other/member/snap/db" -newer "$own/member/snap/db")" ] || printf '%s\n' "$other"
done | must sort -u | head -n 5
