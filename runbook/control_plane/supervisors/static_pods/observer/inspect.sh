# Prints the status of containers that have ended.
#
# Arguments: their IDs. Read-only. crictl is slow to start, so one call asks for all. That call fails if the kubelet has
# just removed one of them.

if described=$(crictl --timeout 8s inspect -o json "$@" 2> /dev/null); then
  printf '%s\n' "$described"
  exit 0
fi
for container; do
  crictl --timeout 8s inspect -o json "$container" || case $? in 1) ;; *) exit ;; esac
done
