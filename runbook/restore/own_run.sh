# Runs the command of a custom step, and durably records that it began and that it succeeded.
#
# Arguments: the beginning of the names of the step's marker files, then the command. The exit codes 93 to 98 are not
# passed on: they mean that the wrapper around this script has refused it.

set -eu
step=$1
shift
touch -- "$step.began"
sync -d -- "$step.began" "${step%/*}"
code=0
"$@" >&2 || code=$?
case $code in
  0) ;;
  93 | 94 | 95 | 96 | 97 | 98)
    echo "the command itself ended with $code" >&2
    exit 1
    ;;
  *) exit "$code" ;;
esac
touch -- "$step.done"
sync -d -- "$step.done" "${step%/*}"
