# Prints the type, device, links, mount points and hidden files of etcd's data directory and WAL directory.
#
# Arguments: data directory, WAL directory or "".
: from must.sh must
: from name_hidden_directories.sh "${kept_marker-}" name_hidden_directories

set -u
name_hidden_directories ""
is_first=yes
for directory in "$@"; do
  [ -n "$directory" ] || continue
  echo "path $directory"
  if [ -L "$directory" ]; then echo "link $(readlink -f -- "$directory")"; fi
  if [ ! -d "$directory" ]; then
    if [ -e "$directory" ] || [ -L "$directory" ]; then echo other; fi
    continue
  fi
  echo "directory $(must stat -L -c %d -- "$directory")"
  if must mountpoint -q "$directory"; then echo mounted; fi
  if [ -L "$directory/member" ]; then echo member-link; fi
  if [ -e "$directory/member" ]; then
    echo "member $(must stat -c %d -- "$directory/member")"
    if must mountpoint -q "$directory/member"; then echo member-mounted; fi
  fi
  inside=$(must readlink -f -- "$directory")/
  if [ -n "$is_first" ]; then inside=${inside}member/; fi
  is_first=
  INSIDE=$inside awk 'index($5, ENVIRON["INSIDE"]) == 1 { print "inside " $5 }' /proc/self/mountinfo || exit
  for hidden in "$directory"/.*; do
    if [ -e "$hidden" ]; then echo "hidden ${hidden##*/}"; fi
    if [ -e "$hidden/$kept_marker" ]; then echo "kept ${hidden##*/}"; fi
  done
done
:
