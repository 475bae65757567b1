# Runs a command only if a file exists, or only if it is missing.
#
# Arguments: `exists` or `missing`, a file, then a command.

wanted=$1
file=$2
if [ -e "$file" ]; then found=exists; else found=missing; fi
[ "$found" = "$wanted" ] || exit 0
shift 2
exec "$@"
