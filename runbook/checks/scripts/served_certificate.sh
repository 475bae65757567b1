# Prints the certificate of the server at HOST:PORT, if a server answers in time.

address=$1
command -v openssl > /dev/null || exit 127
# On a slow host, the start of openssl must not use up the time of the server.
start_seconds=1
until timeout "$start_seconds" openssl version > /dev/null; do
  case $? in 124 | 143) start_seconds=$((2 * start_seconds)) ;; *) exit 1 ;; esac
done
timeout "$((2 + start_seconds))" openssl s_client -connect "$address" -servername kubernetes \
  < /dev/null 2> /dev/null |
  sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p'
