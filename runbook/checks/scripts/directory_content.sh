# Prints whether etcd's data directory can be renamed, and what else it contains.
#
# Arguments: data directory. Prints ``fixed`` if it cannot be renamed. Otherwise prints the mount points below it, and
# its entries.

set -u
if [ -L "$1" ] || must mountpoint -q "$1"; then echo fixed; exit 0; fi
[ -d "$1" ] || exit 0
INSIDE=$(must readlink -f -- "$1")/ awk 'index($5, ENVIRON["INSIDE"]) == 1 { print "mount " $5 }' /proc/self/mountinfo || exit
find "$1" -mindepth 1 -maxdepth 1 ! -name member ! -name lost+found -exec printf 'entry %s\n' {} +
