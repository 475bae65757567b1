# Prints a CA's certificate, and also its private key if the host has it.

certificate=$1
key=$2
cat -- "$certificate" || exit 1
[ ! -e "$key" ] || { echo; cat -- "$key"; }
