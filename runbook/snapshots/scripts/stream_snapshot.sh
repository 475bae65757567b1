# Arguments: etcd's HOST:PORT, CA, certificate, key. Sends a snapshot of the running member as an HTTP response of
# etcd's JSON gateway. Unlike etcdctl, this writes no file on the host.
# shellcheck disable=SC2034 # `go` is only waited for

frame ready 0
read -r go || exit 0
printf 'POST /v3/maintenance/snapshot HTTP/1.0\r\nHost: %s\r\nContent-Length: 2\r\n\r\n{}' "$1" |
  openssl s_client -quiet -verify_return_error -connect "$1" -CAfile "$2" -cert "$3" -key "$4" 2> /dev/null
