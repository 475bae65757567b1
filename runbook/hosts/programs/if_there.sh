# Prints a file if it exists.

file=$1
[ ! -e "$file" ] || cat -- "$file"
