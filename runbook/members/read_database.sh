# Prints the size of an etcd database, and a range of its bytes as text.
#
# Arguments: database file, number of the first byte (from 1), number of bytes.

set -u
stat -L -c %s -- "$1" || exit 1
tail -c "+$2" -- "$1" | must head -c "$3" | as_text
