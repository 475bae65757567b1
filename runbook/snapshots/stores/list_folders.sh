# Prints the name of each folder in a directory, and of each link to a folder outside it.
#
# Argument: a directory. Exit code 3: no such directory.
: from must.sh no_answer

directory=$1
cd -P -- "$directory" 2>/dev/null || { echo "there is no directory $directory" >&2; exit 3; }
find . -maxdepth 1 -type d ! -name . -printf '%f\n' || [ $? = 1 ] || no_answer find
for link in *; do
  [ -L "$link" ] && [ -d "$link" ] || continue
  case $(readlink -f -- "$link")/ in
    "$PWD"/*) ;;
    *) printf '%s\n' "$link" ;;
  esac
done
