# Arguments: database file, number of the first byte (from 1), number of bytes. Print the size of the file, then these
# bytes in base64.

set -u
stat -L -c %s -- "$1" || exit 1
tail -c "+$2" -- "$1" | head -c "$3" | base64 | tr -d '\n'
