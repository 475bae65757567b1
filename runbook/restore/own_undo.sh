# Runs the undo of a custom step, if the step began on this host and is not undone yet.
#
# Arguments: the beginning of the names of the step's marker files, then the command. The exit codes 93 to 98 are not
# passed on: they mean that the wrapper around this script has refused it.

set -eu
step=$1
shift
[ -e "$step.began" ] || exit 0
code=0
"$@" >&2 || code=$?
if [ "$code" = 0 ]; then
  rm -f -- "$step.began"
  sync -d -- "${step%/*}"
  exit 0
fi
case $code in
  93 | 94 | 95 | 96 | 97 | 98)
    echo "the command itself ended with $code" >&2
    exit 1
    ;;
esac
exit "$code"
