# Prints the URL and the status of each etcd member that answers.
#
# Arguments: URLs separated by spaces, then the etcdctl command without endpoints.
: from must.sh no_answer

set -fu
urls=$1
shift
for url in $urls; do
  {
    said=$("$@" "--endpoints=$url" endpoint status -w json 2> /dev/null)
    code=$?
    # A signal has ended etcdctl, for example for lack of memory. That says nothing about the member.
    [ "$code" -le 128 ] || no_answer etcdctl
    [ "$code" != 0 ] || printf '%s %s\n' "$url" "$said"
  } &
done
wait
:
