# Prints the API server's version and readiness, the nodes, and the pods in kube-system.
#
# Arguments: kubectl with its flags. kubectl would cache answers in root's home, even with --raw, so it gets none.
: from say.sh say

say "$@" --cache-dir /dev/null get --raw /version
say "$@" --cache-dir /dev/null get --raw '/readyz?verbose'
say "$@" --cache-dir /dev/null get nodes -o wide
say "$@" --cache-dir /dev/null get pods -n kube-system -o wide
