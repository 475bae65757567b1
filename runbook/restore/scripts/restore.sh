# Restores the snapshot into a hidden directory inside etcd's data directory, and leaves the data in use untouched.
#
# Arguments: generation directory, data directory, WAL directory or "", tag, SHA-256, owner or ``keep``, etcdutl
# command.
#
# The data directory may belong to the user that etcd runs as, who can replace anything in it with a link at any time.
# So the data is created in a directory that only root can enter (``.restoring``), held open as descriptor 7, and 8 for
# the WAL. Owner, mode and SELinux label are set there, before the data is renamed into its place, and never afterwards.
# They are those of the old member directory or, without one, of its parent. The snapshot is verified after it was read:
# another intact one may have replaced it since the last check. Leftovers of an earlier attempt would block this one, so
# they are removed, the marker first. The marker is written last: only it shows that the restore is complete.
# A missing WAL directory gets the data's owner, and etcd's user can pass through any parent that is created.
# shellcheck disable=SC3067 # dash, bash and BusyBox ash all have `test -O`
: from commit_file.sh commit_file
: from name_hidden_directories.sh "${new_wal_name-}" "${restored_name-}" "${restoring_name-}" name_hidden_directories

set -eu
generation=$1
data=$2
wal=$3
tag=$4
sha256=$5
owner=$6
shift 6
name_hidden_directories "$tag"
rm -f -- "$generation/restored" "$generation/.restored"
sync -d -- "$generation"
umask 022
mkdir -p -m 700 -- "$data"
if [ -n "$wal" ] && [ ! -e "$wal" ]; then
  like=$data
  if [ -e "$data/member" ]; then like=$data/member; fi
  mkdir -p -m 700 -- "${wal%/*}/$new_wal_name"
  chown -h --reference="$like" -- "${wal%/*}/$new_wal_name"
  mv -T -- "${wal%/*}/$new_wal_name" "$wal"
  sync -d -- "${wal%/*}/"
fi
umask 077
# etcd's user could replace a path in its directory with a link. So the work is done in a directory that is held open.
rm -rf -- "$data/${restoring_name:?}" "$data/${restored_name:?}"
mkdir -m 700 -- "$data/$restoring_name"
exec 7< "$data/$restoring_name"
if [ -n "$wal" ]; then
  rm -rf -- "$wal/${restoring_name:?}" "$wal/${restored_name:?}"
  mkdir -m 700 -- "$wal/$restoring_name"
  exec 8< "$wal/$restoring_name"
fi
at=7
for place in "$data" "$wal"; do
  if [ -n "$place" ]; then
    opened=$(readlink -- "/proc/self/fd/$at")
    parent=$(readlink -f -- "$place")
    if [ ! -O "/proc/self/fd/$at" ] || [ "$opened" != "$parent/$restoring_name" ]; then
      echo "$place/$restoring_name was replaced by another user while it was being used" >&2
      exit 1
    fi
  fi
  at=8
done
# etcdutl restores the snapshot into the directories that are open as descriptors 7 and 8.
"$@"
snapshot=$generation/snapshot.db
boot=$(cat -- /proc/sys/kernel/random/boot_id 2>/dev/null || :)
is=$(stat -c '%i %s %y %z' -- "$snapshot")
if [ -z "$boot" ] || [ "$(cat -- "$snapshot.proven" 2>/dev/null || :)" != "$sha256 $boot $is" ]; then
  sum=$(openssl dgst -sha256 -r -- "$snapshot" 2>/dev/null || sha256sum -- "$snapshot")
  if [ "$sum" != "$sha256 *$snapshot" ] && [ "$sum" != "$sha256  $snapshot" ]; then
    echo "the snapshot was replaced before it was restored: its sha256 is not $sha256, but $sum" >&2
    exit 1
  fi
fi
at=7
for place in "$data" "$wal"; do
  if [ -n "$place" ]; then
    new=/proc/self/fd/$at/data
    like=$place
    if [ -e "$place/member" ]; then like=$place/member; fi
    if [ "$owner" = keep ]; then
      chown -h -R --reference="$like" -- "$new"
    else
      chown -h -R -- "$owner" "$new"
    fi
    if [ -e "$place/member" ]; then
      chmod --reference="$place/member" -- "$new/member"
      chmod u+rwx -- "$new/member"
    fi
    if command -v selinuxenabled > /dev/null; then
      if selinuxenabled; then
        chcon -h -R --reference="$like" -- "$new"
      fi
    fi
    mv -T -- "$new" "$place/$restored_name"
    rmdir -- "$place/$restoring_name"
    sync -f -- "$place/$restored_name"
    sync -d -- "$place"
  fi
  at=8
done
printf '%s\n' "$sha256" > "$generation/.restored"
commit_file "$generation/.restored" "$generation/restored"
