# Prints the given user and the given group, each only if the host does not know it.

getent passwd "$1" > /dev/null || echo "user $1"
getent group "$2" > /dev/null || echo "group $2"
