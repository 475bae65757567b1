# Prints a range of bytes from a file, in base64.
#
# Arguments: directory, file, number of the first byte (from 1), number of bytes.

set -u
cd -- "$1" || exit 1
[ -f "$2" ] || exit 1
must dd "if=$2" iflag=skip_bytes,count_bytes bs=65536 "skip=$(($3 - 1))" "count=$4" status=none | base64 -w 0
