# Prints the files that contain one of the given addresses, including the users' kubeconfigs.
#
# Arguments: addresses on separate lines, then files and directories. Read-only.

addresses=$1
shift
grep -rlswF --exclude='.*' -e "$addresses" -- "$@" /home/*/.kube/config | head -n 20
