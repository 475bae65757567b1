# Arguments: the members to join or "", then those of ``read.sh``, which follows. It then shows each file as edited,
# except etcd's configuration file.

members=$1
shift
shown() { if [ "$1" = config ]; then cat; else edited "$members"; fi; }
