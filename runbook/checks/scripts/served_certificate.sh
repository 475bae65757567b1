# Prints the certificate of the server at HOST:PORT, if a server answers in time.

address=$1
command -v openssl > /dev/null || exit 127
# On a slow host, the start of openssl must not use up the time of the server.
before=$(date +%s)
openssl version > /dev/null || exit
start_seconds=$(($(date +%s) - before))
[ "$start_seconds" -gt 1 ] || start_seconds=0
timeout "$((3 + 2 * start_seconds))" openssl s_client -connect "$address" -servername kubernetes \
  < /dev/null 2> /dev/null |
  sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p'
