# Links etcd's configuration file into the run's directory, if this run holds etcd's unit stopped.
#
# Arguments: saved copies, unit, a path in the run's directory. No plan names the file, so it is edited through the
# link.
: from units.sh "${unit-}" config_file look_at

saved=$1
name=$2
link=$3
look_at "$name"
rm -f -- "$link" || exit 1
file=$(config_file)
[ ! -e "$saved/.$unit.held" ] || [ -z "$file" ] || ln -s -- "$file" "$link"
