# Creates a marker file if a server is ready.
#
# Arguments: a file, then the words that ask a server.

set -eu
file=$1
shift
"$@" > /dev/null 2>&1 || exit 0
touch -- "$file"
sync -d -- "${file%/*}"
