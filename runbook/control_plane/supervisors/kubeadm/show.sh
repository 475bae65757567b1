# Defines functions that print a host's files for a bundle.
#
# capture.py reads the output. Each line has a kind, a detail, a content in base64, and a path. A script collects its
# lines before it prints any, because the output of a failed command may be logged. Read-only.

set -u
NEWLINE='
'
say() {
  line_kind=$1
  line_detail=$2
  line_content=$3
  line_path=$4
  printf '%s %s :%s %s\n' "$line_kind" "$line_detail" "$line_content" "$line_path"
}
# Prints the modes of a file, and of the directories above it.
modes() {
  above=$1
  while above=${above%/*} && [ -n "$above" ]; do set -- "$@" "$above"; done
  stat -L -c %a -- "$@" | tr '\n' ,
}
# Arguments: the kind of the line, the most bytes to print, a path.
show() {
  shown_kind=$1
  shown_limit=$2
  shown_path=$3
  case $shown_path in *"$NEWLINE"*) return ;; esac
  if [ ! -e "$shown_path" ]; then
    say absent - '' "$shown_path"
  elif [ ! -f "$shown_path" ]; then
    say other - '' "$shown_path"
  elif [ "$(stat -L -c %s -- "$shown_path")" -gt "$shown_limit" ]; then
    say large - '' "$shown_path"
  elif content=$(base64 -w 0 < "$shown_path"); then
    say "$shown_kind" "$(modes "$shown_path")" "$content" "$shown_path"
  else
    say unreadable - '' "$shown_path"
  fi
}
