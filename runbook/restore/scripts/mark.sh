# Durably creates the marker file that says that a step is done.

set -eu
marker=$1
touch -- "$marker"
sync -d -- "$marker" "${marker%/*}"
