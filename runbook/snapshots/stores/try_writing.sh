# Tests whether a store's directory can be written to, with a temporary file that it removes again.
#
# Arguments: directory, random word. It writes random bytes, because a full disk with compression still has room for
# zeros.

directory=$1
word=$2
cd -- "$directory" 2>/dev/null || { echo "there is no directory $directory" >&2; exit 3; }
part=.trial.$word.part linked=.trial.$word.2.part
trap 'rm -f -- "$part" "$linked"' EXIT
trap 'exit 1' HUP INT TERM PIPE
head -c 1048576 /dev/urandom >"$part" && { sync -d "$part" 2>/dev/null || sync; } && ln -- "$part" "$linked"
