# Argument: a file. Prints it, if it exists. Read-only.

[ ! -e "$1" ] || cat -- "$1"
