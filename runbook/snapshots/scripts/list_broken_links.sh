# Argument: a directory. Print the path of each link that leads nowhere, in the folders that list_tree searches. Exit
# code 3: no such directory.

cd -- "$1" 2>/dev/null || { echo "there is no directory $1" >&2; exit 3; }
find -L . -maxdepth 4 -type l -printf '%P\n' -o -type d ! -name . ! -name '*[0-9][0-9]*' -prune 2> /dev/null
:
