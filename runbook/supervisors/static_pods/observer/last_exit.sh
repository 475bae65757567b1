# Prints the status of a container that has ended, a line `----`, and the errors in its log.

crictl --timeout 8s inspect -o json "$1" || exit
echo ----
crictl --timeout 8s logs --tail 5000 "$1" 2>&1 | telling
