# Prints the first bytes of a program in hex, or nothing if the host lacks the program.
#
# Argument: a program's name or path. Read-only.

program=$1
path=$(command -v -- "$program") || exit 0
od -An -v -t x1 -N 20 -- "$path"
