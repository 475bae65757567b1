# Tries client certificates on etcd, and prints for each whether etcd accepts it.
#
# Arguments: HOST:PORT of etcd's client URL, CA, seconds, pairs of certificate and key, `--`, then an etcdctl command that
# needs the role root. Prints for each pair: `accepted`, `refused` by TLS, `denied` by etcd's authentication, `silent`, or
# `unusable` if the files do not match; the certificate; OpenSSL's reason.
# Stops at the first pair that is accepted or silent; it fails as a client does if etcd lets it wait. The handshake comes
# first, because etcdctl would report a refused certificate only as "deadline exceeded".

export LC_ALL=C
server=$1 ca=$2 patience=$3
shift 3
command -v openssl > /dev/null || { echo 'none'; exit 0; }
is_denied() {
  certificate=$1 key=$2
  while [ "$1" != -- ]; do shift; done
  shift
  case $("$@" "--cert=$certificate" "--key=$key" 2>&1) in
    *'auth: '* | *'etcdserver: user name '* | *'etcdserver: permission denied'*) return 0 ;;
  esac
  return 1
}
while [ "$1" != -- ]; do
  pair_certificate=$1
  pair_key=$2
  said=$(printf 'GET /version HTTP/1.0\r\n\r\n' | timeout "$patience" openssl s_client -quiet -verify_return_error \
    -connect "$server" -CAfile "$ca" -cert "$pair_certificate" -key "$pair_key" 2>&1)
  code=$?
  case $said in
    *HTTP/1.*) if is_denied "$@"; then verdict=denied; else verdict=accepted; fi ;;
    *mismatch* | *'nable to load'* | *'ould not'*) verdict=unusable ;;
    *alert* | *'verify error'*) verdict=refused ;;
    *) verdict=silent ;;
  esac
  why=$(printf '%s\n' "$said" | grep -a -m 1 -e alert -e 'verify error' -e mismatch -e 'nable to load' -e 'ould not')
  printf '%s %s %s\n' "$verdict" "$pair_certificate" "$why"
  [ "$code" != 124 ] || [ "$verdict" != silent ] || { echo 'the handshake timed out' >&2; exit 1; }
  case $verdict in refused | denied | unusable) shift 2 ;; *) break ;; esac
done
:
