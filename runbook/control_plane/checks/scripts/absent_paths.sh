# Prints those of the given paths that do not exist.

for path in "$@"; do
  [ -e "$path" ] || printf '%s\n' "$path"
done
