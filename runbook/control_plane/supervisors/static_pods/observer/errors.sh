# Prints the errors that a running container has logged in the last minute.
: from telling.sh telling

container=$1
crictl --timeout 8s logs --since 60s --tail 500 "$container" 2>&1 | telling
