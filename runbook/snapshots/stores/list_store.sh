# Prints the size, date and name of each complete file in a store's directory.
#
# Argument: directory of the store. Exit code 3: no such directory.

directory=$1
cd -- "$directory" 2>/dev/null || { echo "there is no directory $directory" >&2; exit 3; }
find . -maxdepth 1 -type f ! -name '.*.part' -printf '%s %T@ %f\n'
