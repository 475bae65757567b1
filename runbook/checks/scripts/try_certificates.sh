# Arguments: HOST:PORT of etcd's client URL, CA, seconds, then pairs of certificate and key. Prints for each pair:
# `accepted`, `refused`, `silent`, or `unusable` if the files do not match; the certificate; OpenSSL's reason.
# Stops at the first pair that is accepted or silent; it fails as a client does if etcd lets it wait. etcdctl would
# report a refused certificate only as "deadline exceeded".

export LC_ALL=C
server=$1 ca=$2 patience=$3
shift 3
command -v openssl > /dev/null || { echo 'none'; exit 0; }
while [ $# -gt 1 ]; do
  said=$(printf 'GET /version HTTP/1.0\r\n\r\n' | timeout "$patience" openssl s_client -quiet -verify_return_error \
    -connect "$server" -CAfile "$ca" -cert "$1" -key "$2" 2>&1)
  code=$?
  case $said in
    *HTTP/1.*) verdict=accepted ;;
    *mismatch* | *'nable to load'* | *'ould not'*) verdict=unusable ;;
    *alert* | *'verify error'*) verdict=refused ;;
    *) verdict=silent ;;
  esac
  why=$(printf '%s\n' "$said" | grep -a -m 1 -e alert -e 'verify error' -e mismatch -e 'nable to load' -e 'ould not')
  printf '%s %s %s\n' "$verdict" "$1" "$why"
  [ "$code" != 124 ] || [ "$verdict" != silent ] || { echo 'the handshake timed out' >&2; exit 1; }
  case $verdict in refused | unusable) shift 2 ;; *) break ;; esac
done
:
