# Prints a range of bytes from a file of etcd's write-ahead log, in base64.
#
# Arguments: file, offset, number of bytes. This runs every few seconds, so it has one read and one pipe.

set -u
must dd if="$1" iflag=skip_bytes skip="$2" bs="$3" count=1 | base64 -w 0
