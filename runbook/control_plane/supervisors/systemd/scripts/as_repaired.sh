# Defines `shown`, with which read.sh prints each of a unit's files as a repair would edit it.
#
# Arguments: the members to join or "", then those of ``read.sh``, which follows. etcd's configuration file is printed
# as it is.
: from edited.sh edited

members=$1
shift
shown() { if [ "$1" = config ]; then cat; else edited "$members"; fi; }
