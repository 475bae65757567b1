# Prints the free space and the mount point of each of the given directories that exists.
#
# Each line has the directory's number, free blocks, block size, all and free inodes, whether it is writable, and its
# mount point.

number=0
for directory; do
  if figures=$(stat -f -c '%f %S %c %d' -- "$directory" 2>/dev/null); then
    if [ -w "$directory" ]; then mode=rw; else mode=ro; fi
    printf '%s %s %s %s\n' "$number" "$figures" "$mode" "$(df -P -- "$directory" | sed -n '2s/^[^%]*% *//p')"
  fi
  number=$((number + 1))
done
