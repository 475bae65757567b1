# Runs an undo of spec.steps once, if its step began here. Arguments: the beginning of the names of the step's marker
# files, then the command.
# The exit codes 93 to 98 are not passed on: they mean that the wrapper around this script has refused it.

set -eu
step=$1
shift
[ -e "$step.began" ] || exit 0
if [ -e "$step.failed" ]; then
  echo "the undo has failed in an earlier attempt" >&2
  exit 1
fi
code=0
"$@" >&2 || code=$?
if [ "$code" = 0 ]; then
  rm -f -- "$step.began"
  sync -d -- "${step%/*}"
  exit 0
fi
touch -- "$step.failed"
sync -d -- "$step.failed" "${step%/*}"
case $code in
  93 | 94 | 95 | 96 | 97 | 98)
    echo "the command itself ended with $code" >&2
    exit 1
    ;;
esac
exit "$code"
