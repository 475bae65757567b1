# Sends a file of this host to runbook.
: from cipher.sh encrypted
: from prelude.sh frame

file=$1
size=$(stat -L -c %s "$file") || { frame size none; exit 0; }
frame size "$size"
# The sender of this script says when it is ready to take bytes that no frame surrounds.
read -r _ || exit 0
encrypted "" cat "$file" || exit
