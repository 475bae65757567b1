# Searches the recent files of etcd's write-ahead log for a request to delete certain keys.
#
# Arguments: seconds since 1970, an expression for keys, and files of a log. Exit with 0 if a file that was written to
# since then has a request to delete such a key: the tag of a delete, its length, the tag of a key, and its length.
# Any range counts too: its first key is a zero byte, or is followed by the tag of its end.
: from must.sh must

set -u
since=$1
keys=$2
request=$(printf '[\032*].\001(.(%s|/[ -~]*\022)|\001$)' "$keys")
shift 2
for file; do
  [ "$(must stat -c %Y -- "$file")" -ge "$since" ] || continue
  ! must tr '\n\000' '\001\n' < "$file" | must grep -q -E -e "$request" || exit 0
done
exit 1
