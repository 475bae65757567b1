# Runs one command, and then a second one if the first has succeeded.
#
# Arguments: the number of words of the first command, then the words of two commands.

count=$1
shift
first() {
  left=$count
  for word in "$@"; do
    shift
    [ "$left" -le 0 ] || set -- "$@" "$word"
    left=$((left - 1))
  done
  "$@"
}
first "$@" || exit
shift "$count"
exec "$@"
