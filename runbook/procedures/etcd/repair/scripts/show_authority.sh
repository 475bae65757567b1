# Prints a CA's certificate, and also its private key if the host has it.

cat -- "$1" || exit 1
[ ! -e "$2" ] || { echo; cat -- "$2"; }
