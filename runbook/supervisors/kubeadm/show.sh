# Defines functions that print a host's files for a bundle.
#
# capture.py reads the output. Each line has a kind, a detail, a content in base64, and a path. A script collects its
# lines before it prints any, because the output of a failed command may be logged. Read-only.

set -u
NEWLINE='
'
say() { printf '%s %s :%s %s\n' "$1" "$2" "$3" "$4"; }
# Prints the modes of a file, and of the directories above it.
modes() {
  above=$1
  while above=${above%/*} && [ -n "$above" ]; do set -- "$@" "$above"; done
  stat -L -c %a -- "$@" | tr '\n' ,
}
# Arguments: the kind of the line, the most bytes to print, a path.
show() {
  case $3 in *"$NEWLINE"*) return ;; esac
  if [ ! -e "$3" ]; then
    say absent - '' "$3"
  elif [ ! -f "$3" ]; then
    say other - '' "$3"
  elif [ "$(stat -L -c %s -- "$3")" -gt "$2" ]; then
    say large - '' "$3"
  elif content=$(base64 -w 0 < "$3"); then
    say "$1" "$(modes "$3")" "$content" "$3"
  else
    say unreadable - '' "$3"
  fi
}
