# Prints the given user and the given group, each only if the host does not know it.

user=$1
group=$2
getent passwd "$user" > /dev/null || echo "user $user"
getent group "$group" > /dev/null || echo "group $group"
