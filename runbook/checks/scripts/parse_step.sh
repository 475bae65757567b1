# Checks the syntax of a custom step's shell text without running it, and looks for its first program.
#
# Arguments: the text, and the program or "". Prints a line for each fault: `syntax MESSAGE`, `no-pipefail` or
# `no-program`. The text goes through a pipe, because dash and BusyBox of 2020 and earlier run the text of `sh -n -c`.

message=$(printf '%s\n' "$1" | sh -n 2>&1) || {
  printf 'syntax %s\n' "$message"
  exit 0
}
case $1 in
  *bash*) ;;
  *'set -'*'o pipefail'*) sh -c 'set -o pipefail' 2> /dev/null || echo no-pipefail ;;
esac
[ -z "$2" ] || command -v "$2" > /dev/null || echo no-program
