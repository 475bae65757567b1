# Arguments: a file, then the words that ask a server. Creates the file if the server is ready.

set -eu
file=$1
shift
"$@" > /dev/null 2>&1 || exit 0
touch -- "$file"
sync -d -- "${file%/*}"
