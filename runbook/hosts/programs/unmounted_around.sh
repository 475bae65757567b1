# Prints the disks that are not mounted and would hold one of the given directories, or a folder in it.
: from mounts.sh unmounted_around

unmounted_around "$@"
