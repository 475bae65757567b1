# Prints the URL and the status of each etcd member that answers, and the error for each other one.
#
# Arguments: URLs separated by spaces, then the etcdctl command without endpoints.
: from etcdctl_failed.sh etcdctl_failed

set -fu
urls=$1
shift
for url in $urls; do
  if said=$("$@" "--endpoints=$url" endpoint status -w json 2>&1); then
    printf '%s\n' "$said" | while read -r line; do printf '%s %s\n' "$url" "$line"; done
  else
    etcdctl_failed "$?" "$said"
  fi &
done
wait
:
