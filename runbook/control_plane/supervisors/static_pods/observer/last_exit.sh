# Prints the status of a container that has ended, a line `----`, and the errors in its log.
: from telling.sh telling

container=$1
crictl --timeout 8s inspect -o json "$container" || exit
echo ----
crictl --timeout 8s logs --tail 5000 "$container" 2>&1 | telling
