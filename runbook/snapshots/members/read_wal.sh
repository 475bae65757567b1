# Prints a range of bytes from a file of etcd's write-ahead log, as text.
#
# Arguments: WAL directory, file, number of the first byte (from 1), number of bytes. Exit code 2: the file is gone.
: from as_text.sh as_text
: from must.sh must

set -u
wal=$1
file=$2
first_byte=$3
length=$4
cd -- "$wal" || exit 1
[ -f "$file" ] || exit 2
must dd "if=$file" iflag=skip_bytes,count_bytes bs=65536 "skip=$((first_byte - 1))" "count=$length" status=none |
  as_text
