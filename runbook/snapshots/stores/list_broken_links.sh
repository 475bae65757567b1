# Prints the path of each broken link in the directories that list_tree.sh searches.
#
# Arguments: a directory and a depth. Exit code 3: no such directory.
: from must.sh no_answer

directory=$1
depth=$2
cd -- "$directory" 2>/dev/null || { echo "there is no directory $directory" >&2; exit 3; }
find -L . -maxdepth "$depth" -type l -printf '%P\n' -o -name '.?*' -prune 2> /dev/null || [ $? = 1 ] || no_answer find
