# Writes the data that follows the script into a temporary file in a store's directory.
#
# Arguments: directory, file name. name_file.sh completes the file.
: from cipher.sh decrypted
: from prelude.sh "${nonce-}" frame

dir=$1 name=$2
cd -- "$dir" 2>/dev/null || { echo "there is no directory $dir" >&2; frame gone 0; exit 0; }
# Remove the files of killed writers: older than an hour, and not locked. A file that is being renamed is younger.
find . -maxdepth 1 -type f -name '.*.part' -mmin +60 | while IFS= read -r left; do
  flock -n "$left" rm -f -- "$left"
done
part=.$name.$nonce.part
trap 'rm -f -- "$part"' EXIT
trap 'exit 1' HUP INT TERM PIPE
: 2>/dev/null >"$part" || { echo "cannot write in $dir" >&2; frame failed 0; exit 0; }
exec 8<"$part"
flock 8
frame go 0
decrypted cat >"$part" || { frame failed 0; exit 0; }
sync -d "$part" 2>/dev/null || sync
# The end of the data may also mean that the sender died. Only a sender that reads this answer has sent everything.
frame got "$(stat -c %s "$part")"
trap - EXIT
