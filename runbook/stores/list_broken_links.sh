# Arguments: a directory and a depth. Print the path of each link that leads nowhere, where list_tree searches.
# Exit code 3: no such directory.

cd -- "$1" 2>/dev/null || { echo "there is no directory $1" >&2; exit 3; }
find -L . -maxdepth "$2" -type l -printf '%P\n' -o -name '.?*' -prune 2> /dev/null || [ $? = 1 ] || no_answer find
