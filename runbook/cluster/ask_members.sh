# Prints the URL and the status of each etcd member that answers.
#
# Arguments: URLs separated by spaces, then the etcdctl command without endpoints.

set -fu
urls=$1
shift
for url in $urls; do
  { said=$("$@" "--endpoints=$url" endpoint status -w json 2> /dev/null) && printf '%s %s\n' "$url" "$said"; } &
done
wait
:
