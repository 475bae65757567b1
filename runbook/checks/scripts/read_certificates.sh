# Prints certificates and public keys in full, the certificate in a kubeconfig, and the SHA-256 of a private key.
#
# They are parsed on the responder's machine: starting openssl for each would cost a host more than all other commands
# together.

export LC_ALL=C
echo "now $(date +%s)"
for f in "$@"; do
  echo "== $f"
  if [ ! -r "$f" ]; then echo missing; continue; fi
  case $f in
  *.key)
    sum=$(sed -n '/-----BEGIN/,/-----END/p' "$f" | tr -d '\r' | sha256sum)
    echo "sum ${sum%% *}" ;;
  *.conf | *config) embedded_certificate "$f"; echo ;;
  *) sed -n -e '/-----BEGIN CERTIFICATE/,/-----END/p' -e '/-----BEGIN[A-Z ]* PUBLIC KEY/,/-----END/p' "$f" ;;
  esac
done
:
