# Argument: a program's name or path. Read-only. Prints its first bytes in hex; nothing if the host lacks it.

path=$(command -v -- "$1") || exit 0
od -An -v -t x1 -N 20 -- "$path"
