# Arguments: a user, a group. Prints each one that the host does not know.

getent passwd "$1" > /dev/null || echo "user $1"
getent group "$2" > /dev/null || echo "group $2"
