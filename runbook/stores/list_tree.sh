# Arguments: a directory and a depth. Print size, date and path of each file below it; a folder's path ends with a slash.
# Exit code 3: no such directory. A broken link or an unreadable folder does not hide the rest.

cd -- "$1" 2>/dev/null || { echo "there is no directory $1" >&2; exit 3; }
find -L . -mindepth 1 -maxdepth "$2" -type f -printf '%s %T@ %P\n' -o -name '.*' -prune \
  -o -type d -printf '0 %T@ %P/\n' 2> /dev/null || [ $? = 1 ] || no_answer find
