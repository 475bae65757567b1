# Prints the SHA-256 of an uploaded file, without reading the file again if it is unchanged since the upload.
#
# Arguments: file, SHA-256. Read-only. The upload hashed the file, and noted its inode, size, and times of the last
# change of content and inode. If these are the same and the host has not rebooted, the file is not read again.
# Otherwise it is hashed anew.

set -u
file=$1
sha256=$2
boot=$(cat -- /proc/sys/kernel/random/boot_id 2>/dev/null)
is=$(stat -c '%i %s %y %z' -- "$file" 2>/dev/null)
if [ -n "$boot" ] && [ -n "$is" ] && [ "$(cat -- "$file.proven" 2>/dev/null)" = "$sha256 $boot $is" ]; then
  echo "$sha256 $file"
else
  openssl dgst -sha256 -r -- "$file" 2>/dev/null || sha256sum -- "$file"
fi
