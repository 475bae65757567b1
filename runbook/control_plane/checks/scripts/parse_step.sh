# Checks the syntax of a custom step's shell text without running it, and looks for its first program.
#
# Arguments: the text, and the program or "". Prints a line for each fault: `syntax MESSAGE`, `no-pipefail` or
# `no-program`. The text goes through a pipe, because dash and BusyBox of 2020 and earlier run the text of `sh -n -c`.

text=$1
program=$2
message=$(printf '%s\n' "$text" | sh -n 2>&1) || {
  printf 'syntax %s\n' "$message"
  exit 0
}
case $text in
  *bash*) ;;
  *'set -'*'o pipefail'*) sh -c 'set -o pipefail' 2> /dev/null || echo no-pipefail ;;
esac
[ -z "$program" ] || command -v "$program" > /dev/null || echo no-program
