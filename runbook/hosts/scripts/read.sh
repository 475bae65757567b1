# Sends a file of this host to runbook.
# shellcheck disable=SC2034 # `go` is only waited for

size=$(stat -L -c %s "$1") || { frame size none; exit 0; }
frame size "$size"
# The sender of this script says when it is ready to take bytes that no frame surrounds.
read -r go || exit 0
exec cat "$1"
