# Prints the disks that are not mounted and would hold the given directory.
: from mounts.sh configured_for_backups unmounted_above
: for mounts.sh "${mounts-}"

directory=$1
mounts=$(configured_for_backups)
unmounted_above "$directory" follow
