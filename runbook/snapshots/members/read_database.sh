# Prints the size of an etcd database, and a range of its bytes as text.
#
# Arguments: database file, number of the first byte (from 1), number of bytes.
: from as_text.sh as_text
: from must.sh must

set -u
database=$1
first_byte=$2
length=$3
stat -L -c %s -- "$database" || exit 1
tail -c "+$first_byte" -- "$database" | must head -c "$length" | as_text
