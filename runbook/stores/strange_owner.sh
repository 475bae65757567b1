# Prints the owner of a file in a store, or of the link to it, unless that account is privileged or owns the store.
#
# Arguments: a store's directory, a file in it, etcd's data directory.
: from writers.sh privileged_users

store=$1
name=$2
data=$3
owners=$(stat -c %u -- "$store/$name" && stat -L -c %u -- "$store/$name") || exit 1
printf '%s\n' "$owners" | grep -v -x -F -m 1 -e "$(privileged_users "$store/" "$data" "$data/member")" || [ "$?" = 1 ]
