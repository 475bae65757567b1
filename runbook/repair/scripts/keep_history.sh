# Saves a consistent copy of the member's database, with its history, before a compaction.
#
# Arguments: the copy's path, the member's database, then etcdctl. A plain copy needs no quorum and no certificate. It is
# consistent if nothing was committed meanwhile: each commit changes one of the first two pages, which have at most
# 64 KiB each. An etcd that keeps committing is asked for a snapshot instead.
: from commit_file.sh commit_file
: from must.sh must

set -eu
umask 077
file=$1 db=$2
shift 2
trap 'rm -f -- "$file.new" "$file.new.part"' EXIT
first_pages() { must head -c 131072 -- "$1" | must sha256sum; }
copied() {
  cat -- "$db" > "$file.new" || exit 1
  [ "$(first_pages "$db")" = "$(first_pages "$file.new")" ] || { rm -f -- "$file.new"; false; }
}
rm -f -- "$file.new" "$file.new.part"
# The disk may be etcd's, which ends if there is no room for the next two files of its log.
size=$(stat -L -c %s -- "$db") blocks=$(stat -f -c %a -- "${file%/*}") block=$(stat -f -c %S -- "${file%/*}")
[ "$(( blocks * block - size ))" -ge 128000000 ] || {
  echo "${file%/*} has no room for a copy of $db: free space there, or run a plan without keepHistory" >&2
  exit 1
}
copied || "$@" snapshot save "$file.new" || copied || copied || copied || {
  echo "etcd keeps writing to $db, and gives no snapshot; to do without the copy, run a plan without keepHistory" >&2
  exit 1
}
commit_file "$file.new" "$file"
