# Runs a command within its time limit, and durably records its exit code.
#
# It is started under the flock, which it inherits as descriptor 9. `timeout` holds it too, in case this shell is
# killed. The command itself does not: otherwise a daemon that it leaves behind would hold the flock forever.

f=$1 limit=$2 kill=$3
shift 3
timeout -k "$kill" "$limit" /bin/sh -c 'exec 9>&-; exec "$@"' sh "$@"
code=$?
printf '%s\n' "$code" >"$f.rc.new"
sync -d "$f.rc.new" 2>/dev/null || sync
mv -f "$f.rc.new" "$f.rc"
