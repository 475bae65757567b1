# Prints the path of each broken link in the directories that list_tree.sh searches.
#
# Arguments: a directory and a depth. Exit code 3: no such directory.

cd -- "$1" 2>/dev/null || { echo "there is no directory $1" >&2; exit 3; }
find -L . -maxdepth "$2" -type l -printf '%P\n' -o -name '.?*' -prune 2> /dev/null || [ $? = 1 ] || no_answer find
