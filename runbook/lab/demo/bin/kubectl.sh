# Runs kubectl with the demo's kubeconfig.
#
# Without a server in its configuration, some builds of kubectl ask localhost:8080 for its version.

export KUBECONFIG="$RUNBOOK_HOST_ROOT/etc/kubernetes/admin.conf"
for word; do
  shift
  [ "$word" != /dev/null ] || word=$KUBECONFIG
  set -- "$@" "$word"
done
exec "$REAL" "$@"
