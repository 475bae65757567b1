# Prints the certificate of the server at HOST:PORT, if a server answers in time.

address=$1
command -v openssl > /dev/null || exit 127
timeout 3 openssl s_client -connect "$address" -servername kubernetes < /dev/null 2> /dev/null |
  sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p'
