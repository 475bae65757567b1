# Arguments: `exists` or `missing`, a file, then a command. Runs the command only if the file is so.

if [ -e "$2" ]; then found=exists; else found=missing; fi
[ "$found" = "$1" ] || exit 0
shift 2
exec "$@"
