# Runs the command only if etcd has lost one of its keys.
#
# Arguments: the directory of etcd's certificates, command.

directory=$1
for stem in "$directory/server" "$directory/peer"; do
  if [ -e "$stem.crt" ] && [ ! -e "$stem.key" ]; then
    shift
    exec "$@"
  fi
done
