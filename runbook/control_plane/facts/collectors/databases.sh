# Prints the identity, the size and the age of the database in each of the given data directories.
#
# Arguments: data directories. Read-only. Prints a line for each: device and inode of its database, its size, and the
# seconds since it was written; or `-`.
: from must.sh must

now=$(date +%s)
for directory; do
  if [ -e "$directory/member/snap/db" ] && said=$(must stat -L -c '%d:%i %s %Y' -- "$directory/member/snap/db"); then
    echo "${said% *} $((now - ${said##* }))"
  else
    echo -
  fi
done
