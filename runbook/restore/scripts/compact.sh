# Compacts etcd's history up to a revision.
#
# Arguments: revision or 0 for the current one, then etcdctl with its flags. A repeated compaction fails, so the outcome
# decides: the revision before is gone, while the current one can be read.

set -u
revision=$1
shift
now=$("$@" endpoint status -w fields | sed -n 's/^"Revision" : \([0-9]*\)$/\1/p')
[ -n "$now" ] || exit 1
if [ "$revision" = 0 ] || [ "$revision" -gt "$now" ]; then revision=$now; fi
"$@" compact --physical "$revision" && exit 0
! "$@" get health --keys-only "--rev=$(( revision - 1 ))" > /dev/null 2>&1 && "$@" get health --keys-only > /dev/null
