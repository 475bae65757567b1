# Searches files for a sequence of bytes.
#
# Arguments: `any` or `offset`, bytes as escapes for printf, and files. With `any`, exit with 0 if a file has these
# bytes. With `offset`, print where they first are.

set -u
wanted=$1
escaped_bytes=$2
bytes=$(printf '%b' "$escaped_bytes")
shift 2
first_file=${1-}
[ "$wanted" = offset ] || exec grep -q -F -e "$bytes" -- "$@"
grep -a -b -o -m 1 -F -e "$bytes" -- "$first_file" | head -n 1 | cut -d : -f 1
