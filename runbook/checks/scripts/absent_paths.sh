# Arguments: paths. Prints those that do not exist.

for path in "$@"; do
  [ -e "$path" ] || printf '%s\n' "$path"
done
