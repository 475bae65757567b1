# Saves a snapshot of the data that a rollback is about to discard, if etcd still answers.
#
# Arguments: marker file, snapshot, etcdctl command that saves it. etcdctl writes FILE.part and renames it once it is
# complete. An existing snapshot is replaced: it may be from an undone rollback, and lack later writes.

set -u
mark=$1
to=$2
shift 2
[ -e "$mark" ] || exit 0
[ ! -e "$mark.saved" ] || exit 0
rm -f -- "$to.part"
"$@" "$to" || { rm -f -- "$to.part"; exit 1; }
chmod 600 -- "$to"
sync -d -- "$to" "${to%/*}"
touch -- "$mark.saved"
sync -d -- "${mark%/*}"
