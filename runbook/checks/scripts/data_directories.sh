# Prints the type, device, links, mount points and hidden files of etcd's data directory and WAL directory.
#
# Arguments: data directory, WAL directory or "".

set -u
n=0
for d in "$@"; do
  [ -n "$d" ] || continue
  echo "path $d"
  if [ -L "$d" ]; then echo "link $(readlink -f -- "$d")"; fi
  if [ ! -d "$d" ]; then
    if [ -e "$d" ] || [ -L "$d" ]; then echo other; fi
    continue
  fi
  echo "directory $(must stat -L -c %d -- "$d")"
  if must mountpoint -q "$d"; then echo mounted; fi
  if [ -L "$d/member" ]; then echo member-link; fi
  if [ -e "$d/member" ]; then
    echo "member $(must stat -c %d -- "$d/member")"
    if must mountpoint -q "$d/member"; then echo member-mounted; fi
  fi
  inside=$(must readlink -f -- "$d")/
  if [ "$n" = 0 ]; then inside=${inside}member/; fi
  n=1
  INSIDE=$inside awk 'index($5, ENVIRON["INSIDE"]) == 1 { print "inside " $5 }' /proc/self/mountinfo || exit
  for h in "$d"/.*; do
    if [ -e "$h" ]; then echo "hidden ${h##*/}"; fi
  done
done
:
