# Prints a range of bytes from a file of etcd's write-ahead log, as text.
#
# Arguments: WAL directory, file, number of the first byte (from 1), number of bytes. Exit code 2: the file is gone.

set -u
cd -- "$1" || exit 1
[ -f "$2" ] || exit 2
must dd "if=$2" iflag=skip_bytes,count_bytes bs=65536 "skip=$(($3 - 1))" "count=$4" status=none | as_text
