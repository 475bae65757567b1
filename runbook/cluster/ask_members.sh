# Arguments: URLs separated by spaces, then the etcdctl command without endpoints. Prints URL and status of each etcd
# that answers.

set -fu
urls=$1
shift
for url in $urls; do
  { said=$("$@" "--endpoints=$url" endpoint status -w json 2> /dev/null) && printf '%s %s\n' "$url" "$said"; } &
done
wait
:
