# Prints a range of bytes from a file of etcd's write-ahead log, in base64.
#
# Arguments: file, offset, number of bytes. This runs every few seconds, so it has one read and one pipe.
: from must.sh must

set -u
file=$1
offset=$2
length=$3
must dd if="$file" iflag=skip_bytes skip="$offset" bs="$length" count=1 | base64 -w 0
