# Prints how far etcd has written each file of its write-ahead log.
#
# Arguments: WAL directory. Read-only. Each line is NAME:INODE:BYTES. etcd fills a file with zeros in advance, and only
# appends to the newest, so its BYTES are those that are not zero. For the other files, they are `all`.
: from must.sh must

set -u
export LC_ALL=C
wal=$1
newest=
for file in "$wal"/*.wal; do [ ! -f "$file" ] || newest=$file; done
for file in "$wal"/*.wal; do
  [ -f "$file" ] || continue
  bytes=all
  if [ "$file" = "$newest" ]; then bytes=$(must tr -d '\000' < "$file" | must wc -c); fi
  inode=$(must stat -L -c %i -- "$file")
  echo "${file##*/}:$inode:$bytes"
done
