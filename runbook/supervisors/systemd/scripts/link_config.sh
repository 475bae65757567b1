# Links etcd's configuration file into the run's directory, if this run holds etcd's unit stopped.
#
# Arguments: saved copies, unit, a path in the run's directory. No plan names the file, so it is edited through the
# link.
# shellcheck disable=SC2154 # units.sh sets `unit`

look_at "$2"
rm -f -- "$3" || exit 1
file=$(config_file)
[ ! -e "$1/.$unit.held" ] || [ -z "$file" ] || ln -s -- "$file" "$3"
