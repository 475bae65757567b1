# Prints the certificates and public keys in the given files, and never a private key.
#
# Arguments: files; `~USER/` stands for a home directory. Prints certificates and public keys in full. Of a private key,
# it prints the public half, or else the SHA-256. Of a kubeconfig, it prints the certificate, the server and the CA, and
# later the certificate's file if it names one. Of a file that is printed twice, the second text counts.
#
# They are parsed on the responder's machine: openssl would need several starts for each.
# shellcheck disable=SC2086 # some variables hold several words, and are split on purpose
: from kubeconfig.sh "${embedded-}" "${fields-}" "${named-}" "${server-}" "${trusts-}" read_kubeconfig
: from must.sh must

export LC_ALL=C
is_readable() { [ -n "$all_read" ] || cat -- "$@" < /dev/null > /dev/null 2>&1 || [ $? != 1 ]; }
show_pems() {
  must awk 'BEGIN { for (at = 1; at < ARGC; at++) print "== " ARGV[at] }
    FNR == 1 { print "== " FILENAME; inside = secret = 0 }
    /-----BEGIN( CERTIFICATE|[A-Z ]* PUBLIC KEY)/ { inside = 1 }
    inside && /PRIVATE KEY/ { secret = 1 }
    inside && !secret { print }
    /-----END/ { inside = 0 }' "$@"
}
# openssl ends with 1 for a damaged key. Any other failure says nothing about the key.
show_key() {
  key_file=$1
  is_readable "$key_file" || { echo "half " && return; } # openssl would try for ever
  half=$(openssl pkey -in "$key_file" -passin pass: -pubout 2> /dev/null)
  case $? in
    0) half=${half#*KEY-----} && echo "half $(printf %s ${half%%-*})" && return ;;
    1) echo "half " ;;
  esac
  sum=$(must sed -n '/-----BEGIN/,/-----END/p' "$key_file" | must tr -d '\r' | must sha256sum)
  echo "sum ${sum%% *}"
}
show_kubeconfig() {
  read_kubeconfig "$1"
  [ -n "$fields" ] || { ! kubectl version --client > /dev/null 2>&1 || echo invalid; return 0; }
  printf '%s\n' "$embedded" "server $server" "trusts $trusts" "names $named"
  [ -z "$named" ] || [ -f "$named" ] || printf '== %s\nmissing\n' "$named"
}
are_readable() {
  for f; do
    shift
    if [ -f "$f" ]; then set -- "$@" "$f"; fi
  done
  is_readable "$@"
}
# A kubeconfig may name a file that is among the arguments too.
taken=
is_new() { case $taken in *"<$1>"*) false ;; *) taken="$taken<$1>" ;; esac; }
echo "now $(date +%s)"
all_read=
if are_readable "$@"; then all_read=yes; fi
for f; do
  shift
  printf '== %s\n' "$f"
  case $f in \~*) user=${f%%/*} && f=$(getent passwd "${user#?}" | cut -d: -f6)/${f#*/} ;; esac
  if [ ! -f "$f" ] || [ ! -r "$f" ]; then echo missing; continue; fi
  case $f in
  *.key | *-key.pem) show_key "$f" ;;
  *.conf | *config) show_kubeconfig "$f" && [ -f "$named" ] && is_new "$named" && set -- "$@" "$named" ;;
  *) is_new "$f" && set -- "$@" "$f" ;;
  esac
done
# A file that the disk refuses is left without content, and hides no other.
all_read=
is_readable "$@" || for f; do
  shift
  if is_readable "$f"; then set -- "$@" "$f"; fi
done
[ $# != 0 ] || exit 0
all_read=yes
show_pems "$@"
must grep -l 'PRIVATE KEY' -- "$@" | while IFS= read -r f; do
  show_pems "$f" && show_key "$f"
  case $f in */kubelet-client-current.pem) [ -L "$f" ] || echo no-link ;; esac
done
