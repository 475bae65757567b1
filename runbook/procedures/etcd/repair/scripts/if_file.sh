# Runs a command only if a file exists, or only if it is missing.
#
# Arguments: `exists` or `missing`, a file, then a command.

if [ -e "$2" ]; then found=exists; else found=missing; fi
[ "$found" = "$1" ] || exit 0
shift 2
exec "$@"
