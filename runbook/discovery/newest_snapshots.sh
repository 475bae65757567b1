# Arguments: directories. Prints the three newest files that may be snapshots: seconds since the epoch, bytes, path.

export LC_ALL=C
find -L "$@" -maxdepth 2 -type f \( -name '*.db' -o -name '*.snap' -o -name '*.snapshot' \) -size +15k \
  -exec stat -L -c '%Y %s %n' {} + 2> /dev/null | sort -rn | head -n 3
:
