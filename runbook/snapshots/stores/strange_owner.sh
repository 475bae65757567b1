# Prints the owner of a file in a store, or of the link to it, unless that account is privileged or owns the store.
#
# Arguments: a store's directory, a file in it, etcd's data directory, and `file` or `log`. With `log`, the segments
# of that snapshot's shipped log are examined instead.
: from writers.sh privileged_users

store=$1
name=$2
data=$3
subject=$4
if [ "$subject" = log ]; then
  owners=$(find "$store/" -maxdepth 1 -name "$name.*.log" -exec stat -c %u -- {} + -exec stat -L -c %u -- {} +) || exit 1
else
  owners=$(stat -c %u -- "$store/$name" && stat -L -c %u -- "$store/$name") || exit 1
fi
printf '%s\n' "$owners" | grep -v -x -F -m 1 -e "$(privileged_users "$store/" "$data" "$data/member")" || [ "$?" = 1 ]
