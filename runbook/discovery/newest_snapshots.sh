# Arguments: etcd's data directory and user ID, then directories. Prints the newest files in these and their folders:
# seconds since the epoch, bytes, path. See writers.sh for the mark of those that others could have written.
# Also prints "broken" and the path of each link that leads nowhere, or to an empty folder such as a mount point,
# and the disks that are not mounted there; see mounts.sh.

export LC_ALL=C
data=$1 etcd_user=$2 unprintable='*[[:cntrl:]]*'
shift 2
search() {
  for top in "$@"; do
    for link in "$top" "$top"/*; do
      case $link in *[[:cntrl:]]*) continue ;; esac
      if [ -L "$link" ] && [ -d "$link" ] && [ -z "$(ls -A "$link/" 2> /dev/null)" ]; then printf 'broken %s\n' "$link"; fi
    done
    set -- "$@" "$top"/*/*[0-9][0-9]*/*[0-9][0-9]*/ # such as etcd/2026/04/
  done
  find -L "$@" -maxdepth 3 \( -name member -o -path "$unprintable" \) -prune -o -type l -exec stat -c 'broken %n' {} + \
    -o -type f ! -name '*.log' ! -name '*.json' -exec stat -L -c '%Y %s %n' {} + 2> /dev/null |
    sort -rn
}

found=$(search "$@") &&
  found=$(printf '%s\n' "$found" | mark_exposed "$data" "$etcd_user") && printf '%s\n' "$found" |
  awk '/(^|\t)broken / ? links++ < 2000 : ($1 == "exposed" ? exposed++ < 2000 : files++ < 2000)' &&
  unmounted_around "$@"
