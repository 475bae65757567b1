# Arguments: directories. Prints the newest files in them and their folders: seconds since the epoch, bytes, path.
# A link that leads nowhere has the word "broken" in place of its bytes.

export LC_ALL=C
for top in "$@"; do set -- "$@" "$top"/*/*[0-9][0-9]*/*[0-9][0-9]*/; done # such as etcd/2026/04/
find -L "$@" -maxdepth 3 -name member -prune -o -type l -exec stat -c '%Y broken %n' {} + \
  -o -type f ! -name '*.log' ! -name '*.json' -exec stat -L -c '%Y %s %n' {} + 2> /dev/null | sort -rn | head -n 2000
:
