# Prints the size of a file, or nothing if it does not exist.

set -u
directory=$1
file=$2
cd -- "$directory" 2>/dev/null || exit 0
[ ! -f "$file" ] || stat -c %s -- "$file"
