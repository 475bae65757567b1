# Arguments: a command that prints etcd's log. Read-only. Prints its last warnings of a slow sync.

"$@" 2>&1 | grep -a 'slow fdatasync' | tail -n 30 | cut -c 1-300
