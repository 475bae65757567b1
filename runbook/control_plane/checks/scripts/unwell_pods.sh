# Prints the first pods that do not start or keep crashing, and counts them.
#
# Arguments: kubectl with its flags. Prints "unwell POD (STATUS)" for the first five pods that do not start or keep
# crashing, then "counted UNWELL ALL". The API server sends a table in pages, and only these lines leave the host.

table=$("$@" get pods --all-namespaces --no-headers) || exit
printf '%s\n' "$table" | awk '
  NF { all++ }
  $4 ~ /^(Pending|Unknown|ContainerCreating|PodInitializing|Init:.*|.*BackOff|ErrImage.*|Create.*Error|InvalidImageName)$/ {
    if (++unwell <= 5) print "unwell", $1 "/" $2, "(" $4 ")"
  }
  END { print "counted", unwell + 0, all + 0 }'
