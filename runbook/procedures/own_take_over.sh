# Makes this host responsible for the undo of a custom step with `on: any`, because the node on which the step began is
# absent.
#
# Argument: the beginning of the names of the step's marker files.

set -eu
[ ! -e "$1.taken" ] || exit 0
touch -- "$1.began"
sync -d -- "$1.began" "${1%/*}"
touch -- "$1.taken"
sync -d -- "$1.taken" "${1%/*}"
