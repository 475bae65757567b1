# Makes this host responsible for the undo of a custom step with `on: any`, because the node on which the step began is
# absent.
#
# Argument: the beginning of the names of the step's marker files.

set -eu
step=$1
[ ! -e "$step.taken" ] || exit 0
touch -- "$step.began"
sync -d -- "$step.began" "${step%/*}"
touch -- "$step.taken"
sync -d -- "$step.taken" "${step%/*}"
