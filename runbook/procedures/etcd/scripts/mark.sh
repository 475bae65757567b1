# Durably creates the marker file that says that a step is done.

set -eu
touch -- "$1"
sync -d -- "$1" "${1%/*}"
