# Prints the ID of the etcd member that answers at each of the given client URLs.
#
# Arguments: CA, certificate and key, each perhaps "", then client URLs of etcd. Read-only. Prints `member URL ID` for the
# member that answers there, `refused URL -` for a closed port, and nothing if neither is known, as without curl.
# The metrics need no quorum, no user of etcd, and no etcdctl, which the host of an API server lacks.
: from must.sh must

ca=$1 certificate=$2 key=$3
shift 3
for url; do
  {
    metrics=$(curl -q -sg --noproxy '*' --proto '=http,https' --max-time 5 ${ca:+--cacert "$ca"} \
      ${certificate:+--cert "$certificate"} ${key:+--key "$key"} --url "${url%/}/metrics" 2> /dev/null)
    [ $? != 7 ] || printf 'refused %s -\n' "$url"
    id=$(printf '%s\n' "$metrics" | must sed -n 's/^etcd_server_id{server_id="\([0-9a-f]*\)"} 1$/\1/p')
    [ -z "$id" ] || printf 'member %s %s\n' "$url" "$id"
  } &
done
wait
