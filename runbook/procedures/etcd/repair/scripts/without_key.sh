# Runs the command only if etcd has lost one of its keys.
#
# Arguments: the directory of etcd's certificates, command.

for stem in "$1/server" "$1/peer"; do
  if [ -e "$stem.crt" ] && [ ! -e "$stem.key" ]; then
    shift
    exec "$@"
  fi
done
