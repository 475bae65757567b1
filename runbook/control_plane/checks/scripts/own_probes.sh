# Prints those of the given URLs of pods' probes that answer with success.
#
# Like the kubelet, it verifies no certificate, and sends no credentials. A host without curl prints nothing.

for url in "$@"; do
  code=$(curl -q -gks --noproxy '*' --max-time 2 -o /dev/null -w '%{http_code}' -- "$url" 2> /dev/null)
  [ "$code" != 200 ] || printf '%s\n' "$url"
done
