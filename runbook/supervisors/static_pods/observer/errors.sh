# Prints the errors that a running container has logged in the last minute.

crictl --timeout 8s logs --since 60s --tail 500 "$1" 2>&1 | telling
