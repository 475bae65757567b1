# Prints the owner of a file in a store, or of the link to it, unless that account is privileged or owns the store.
#
# Arguments: a store's directory, a file in it, etcd's data directory.

owners=$(stat -c %u -- "$1/$2" && stat -L -c %u -- "$1/$2") || exit 1
printf '%s\n' "$owners" | grep -v -x -F -m 1 -e "$(privileged_users "$1/" "$3" "$3/member")" || [ "$?" = 1 ]
