# Prints etcd's last warnings of a slow disk sync.
#
# Arguments: a command that prints etcd's log. Read-only.
: from must.sh must

must "$@" 2>&1 | must grep -a 'slow fdatasync' | must tail -n 30 | cut -c 1-300
