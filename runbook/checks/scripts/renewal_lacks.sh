# Arguments: the three directories of renewable.sh. Prints why certificates cannot be renewed, a reason on each line.
# Each one is signed once, in memory.
# shellcheck disable=SC2034 # renewable.sh reads the variables

of_etcd=$1 pki=$2 configs=$3
command -v openssl > /dev/null || { echo "the program openssl is missing"; exit 0; }
files=$(certificate_files)
[ -n "$files" ] || { echo "$pki has no certificate"; exit 0; }
printf '%s\n' "$files" | while IFS= read -r file; do
  if ! ca=$(signer_of "$file"); then
    echo "no CA on this host has signed $file"
  elif [ ! -r "$ca.key" ]; then
    echo "$ca.key is missing: that CA is external"
  elif ! lasts "$ca.crt" 0; then
    echo "$ca.crt has expired itself"
  elif ! signed_again "$file" "$ca" > /dev/null 2>&1; then
    echo "openssl cannot sign $file again with $ca.key"
  fi
done | sort -u
