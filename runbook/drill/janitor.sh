# Removes everything that a drill has started or written, once the drill has ended in any way.
#
# Arguments: process group, directory, command that removes the lab. Waits until the drill closes standard input, which
# the kernel also does after a SIGKILL.

set -u
trap '' HUP INT TERM
group=$1 directory=$2
shift 2
cat > /dev/null
kill -s KILL -- "-$group"
# The data goes first. If the lab cannot be removed, its marker stays for the next drill.
find "$directory" -mindepth 1 ! -path "$directory/lab" -delete
[ ! -e "$directory/lab" ] || "$@" || exit
# A killed process may still complete one write.
rm -rf -- "$directory" || { sleep 1; rm -rf -- "$directory"; }
