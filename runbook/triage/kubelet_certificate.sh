# Argument: kubelet.conf. Replaces the argument by the file with the kubelet's client certificate: the one that
# kubelet.conf names, or else kubelet.conf itself. ``certificates.READ`` follows, which never prints a private key.

named=$(sed -n 's/^ *client-certificate: *["'\'']*\([^"'\'']*\).*/\1/p' "$1" 2> /dev/null | head -n 1)
set -- "${named:-$1}"
