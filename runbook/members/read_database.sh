# Arguments: database file, number of the first byte (from 1), number of bytes. Print the size of the file, then these
# bytes as text.

set -u
stat -L -c %s -- "$1" || exit 1
tail -c "+$2" -- "$1" | must head -c "$3" | as_text
