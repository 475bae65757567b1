# Prints whether etcd's data directory can be renamed, and what else it contains.
#
# Arguments: data directory. Prints ``fixed`` if it cannot be renamed. Otherwise prints the mount points below it, and
# its entries.
: from must.sh must

set -u
data=$1
if [ -L "$data" ] || must mountpoint -q "$data"; then echo fixed; exit 0; fi
[ -d "$data" ] || exit 0
INSIDE=$(must readlink -f -- "$data")/ awk 'index($5, ENVIRON["INSIDE"]) == 1 { print "mount " $5 }' \
  /proc/self/mountinfo || exit
find "$data" -mindepth 1 -maxdepth 1 ! -name member ! -name lost+found -exec printf 'entry %s\n' {} +
