# Verifies a new snapshot, and only then gives it its final name.
#
# Arguments: the snapshot's final path, then etcdutl. The snapshot is there with ``.new`` appended. It gets its name if
# it has the SHA-256 at its end, and bbolt finds no fault in it.
: from commit_file.sh commit_file

set -eu
file=$1
shift
sum=$(head -c -32 -- "$file.new" | sha256sum)
[ "${sum%% *}" = "$(tail -c 32 -- "$file.new" | od -An -v -tx1 | tr -d ' \n')" ] ||
  { echo "$file.new does not match its checksum" >&2; exit 1; }
"$@" snapshot status "$file.new" > /dev/null
chmod 600 -- "$file.new"
commit_file "$file.new" "$file"
