# Prints this host's addresses, and the member list of the etcd at each of the given URLs.
#
# Arguments: peer URLs separated by spaces, client URLs likewise, this host's peer CA, certificate and key, then the
# etcdctl command without endpoints. Read-only. Prints these lines:
#
#   own ADDRESS         an address of this host
#   list URL HOST...    the hosts in the member list of the etcd at this URL, and what their names resolve to
#   foreign URL         the server there has a certificate of another CA
#   failed CODE OUTPUT  etcdctl has not succeeded
#
# etcdctl lists members only with a quorum. The peer port lists them without one, even before etcd serves clients.
: from etcdctl_failed.sh etcdctl_failed
: from must.sh must no_answer

set -fu
peers=$1 clients=$2 ca=$3 cert=$4 key=$5
shift 5
# A signal, for example for lack of memory, says nothing about the member. BusyBox's timeout ends with 143.
refuse_if_killed() {
  client_code=$1 client_name=$2
  case $client_code in 141 | 143) ;; *) [ "$client_code" -le 128 ] || no_answer "$client_name" ;; esac
}
at_peer_port() {
  peer_url=$1
  if command -v curl > /dev/null; then
    curl -qsgf --http1.1 --noproxy '*' --max-time 3 --cacert "$ca" --cert "$cert" --key "$key" "$peer_url/members"
    refuse_if_killed "$?" curl
  else
    printf 'GET /members HTTP/1.0\r\n\r\n' |
      timeout 3 openssl s_client -quiet -verify_return_error -CAfile "$ca" -cert "$cert" -key "$key" \
        -connect "${peer_url#*://}"
    refuse_if_killed "$?" openssl
  fi
}
print_list() {
  asked_url=$1
  hosts=$(must grep -o '"peerURLs":\[\("[^"]*",\?\)*' | must grep -o '://[^"/ ]*' |
    must sed 's|^://||; s|:[0-9]*$||; s|[][]||g')
  [ -n "$hosts" ] || return 0
  hosts=$(for host in $hosts; do echo "$host"; timeout 2 getent ahosts -- "$host" | must cut -d' ' -f1; done |
    must sort -u | must tr '\n' ' ')
  printf 'list %s %s\n' "$asked_url" "$hosts"
}
ip -o addr 2> /dev/null | while read -r _ _ _ address _; do echo "own ${address%/*}"; done
for url in $peers; do
  at_peer_port "$url" 2> /dev/null | print_list "$url" &
done
for url in $clients; do
  {
    said=$("$@" "--endpoints=$url" member list -w json 2>&1) || etcdctl_failed "$?" "$said"
    case $said in
      *'signed by unknown authority'*) printf 'foreign %s\n' "$url" ;;
      *) printf '%s\n' "$said" | print_list "$url" ;;
    esac
  } &
done
wait
:
