# Prints the SHA-256 of an uploaded file, without reading the file again if it is unchanged since the upload.
#
# Arguments: file, SHA-256. Read-only. The upload hashed the file, and noted its inode, size, and times of the last
# change of content and inode. If these are the same and the host has not rebooted, the file is not read again.
# Otherwise it is hashed anew.

set -u
boot=$(cat -- /proc/sys/kernel/random/boot_id 2>/dev/null)
is=$(stat -c '%i %s %y %z' -- "$1" 2>/dev/null)
if [ -n "$boot" ] && [ -n "$is" ] && [ "$(cat -- "$1.proven" 2>/dev/null)" = "$2 $boot $is" ]; then
  echo "$2 $1"
else
  openssl dgst -sha256 -r -- "$1" 2>/dev/null || sha256sum -- "$1"
fi
