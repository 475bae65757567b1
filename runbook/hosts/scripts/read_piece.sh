# Prints a range of bytes from a file, in base64.
#
# Arguments: directory, file, number of the first byte (from 1), number of bytes.
: from must.sh must

set -u
directory=$1
file=$2
first_byte=$3
length=$4
cd -- "$directory" || exit 1
[ -f "$file" ] || exit 1
must dd "if=$file" iflag=skip_bytes,count_bytes bs=65536 "skip=$((first_byte - 1))" "count=$length" status=none |
  base64 -w 0
