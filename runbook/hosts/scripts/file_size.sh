# Prints the size of a file, or nothing if it does not exist.

set -u
cd -- "$1" 2>/dev/null || exit 0
[ ! -f "$2" ] || stat -c %s -- "$2"
