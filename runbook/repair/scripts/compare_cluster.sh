# Prints which cluster this member has now, and which one it had when note_cluster.sh ran.
#
# Arguments: the file of note_cluster.sh, the repair's snapshot, then etcdctl with its flags. Without a note,
# the snapshot must have the UID, or this ends with 4. Read-only.
: from identity.sh "${identity-}" "${key-}" identify
: from must.sh must

note=$1 snapshot=$2
shift 2
identify "$@" || exit 1
printf '%s\n' "$identity"
[ ! -e "$note" ] || exec cat -- "$note"
[ -e "$snapshot" ] || exit 0
case $identity in *'"kvs"'*) ;; *) ! must grep -qaF /namespaces/kube-system -- "$snapshot" || exit 4 ;; esac
export LC_ALL=C
uid=$(must "$@" get "$key" --consistency=s | must grep -aoE '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}' | must sed -n 1p)
grep -qaF -e "$uid" -- "$snapshot" || exit 4
