# Prints the size, date and path of each file below a directory.
#
# Arguments: a directory and a depth. A folder's path ends with a slash. Exit code 3: no such directory. A broken link
# or a forbidden folder does not hide the rest. A failing disk is an error, because it may have the newest backup.
: from must.sh no_answer

directory=$1
depth=$2
cd -- "$directory" 2>/dev/null || { echo "there is no directory $directory" >&2; exit 3; }
{ errors=$(find -L . -mindepth 1 -maxdepth "$depth" -type f -printf '%s %T@ %P\n' -o -name '.*' -prune \
  -o -type d -printf '0 %T@ %P/\n' 2>&1 >&3) || [ $? = 1 ] || no_answer find; } 3>&1
case $errors in *'Input/output error'* | *'Stale file handle'* | *'Structure needs cleaning'*)
  printf '%s\n' "$errors" >&2
  exit 1 ;;
esac
