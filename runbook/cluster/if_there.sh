# Prints a file if it exists.

[ ! -e "$1" ] || cat -- "$1"
