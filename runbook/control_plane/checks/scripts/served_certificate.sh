# Prints the certificate of the server at HOST:PORT, if a server answers in time.
: from must.sh must no_answer

address=$1
command -v openssl > /dev/null || exit 127
# On a slow host, the start of openssl must not use up the time of the server.
start_seconds=1
until timeout "$start_seconds" openssl version > /dev/null; do
  case $? in 124 | 143) start_seconds=$((2 * start_seconds)) ;; *) no_answer openssl ;; esac
done
said=$(timeout "$((2 + start_seconds))" openssl s_client -connect "$address" -servername kubernetes \
  < /dev/null 2> /dev/null)
code=$?
# A signal, for example for lack of memory, says nothing about the server. BusyBox's timeout ends with 143.
case $code in 141 | 143) ;; *) [ "$code" -le 128 ] || no_answer openssl ;; esac
printf '%s\n' "$said" | must sed -n '/^-----BEGIN CERTIFICATE/,/^-----END CERTIFICATE/p'
