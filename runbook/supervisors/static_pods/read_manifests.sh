# Prints every name without a leading dot, as the kubelet selects them: kind, then name and content in base64.
# shellcheck disable=SC2209  # the words file, link and directory, not the commands

cd -- "$1" || exit 3
for f in *; do
  [ -e "$f" ] || [ -L "$f" ] || continue
  if [ -d "$f" ]; then kind=directory
  elif [ -f "$f" ] && [ -r "$f" ]; then kind=file
  else kind=other
  fi
  if [ "$kind" = file ] && [ -L "$f" ]; then kind=link; fi
  printf '%s %s ' "$kind" "$(printf '%s' "$f" | base64 -w 0)"
  if [ "$kind" = file ] || [ "$kind" = link ]; then head -c 1048576 -- "$f" | base64 -w 0; fi
  printf '\n'
done
