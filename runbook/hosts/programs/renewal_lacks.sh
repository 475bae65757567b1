# Prints why this host's certificates cannot be renewed, with one reason on each line.
#
# Arguments: the three directories of renewable.sh, then files that must be among the renewed ones if they have expired.
# As a trial, each certificate is signed once, in memory.
: from must.sh must
: from renewable.sh certificate_files certificate_in has_begun key_of lasts renewed signer_of
: for renewable.sh "${of_etcd-}" "${pki-}"

of_etcd=$1 pki=$2 configs=$3
shift 3
command -v openssl > /dev/null || { echo "the program openssl is missing"; exit 0; }
[ ! -e "$configs/admin.conf" ] || command -v kubectl > /dev/null || echo "the program kubectl is missing"
files=$(certificate_files)
[ -n "$files" ] || { echo "the host has no certificate that runbook renews"; exit 0; }
real=$(printf '%s\n' "$files" | while IFS= read -r file; do readlink -f -- "$file"; done)
for file in "$@"; do
  if lasts "$file" 0; then continue; fi
  printf '%s\n' "$real" | grep -qxF -- "$(readlink -f -- "$file")" || echo "runbook does not know $file"
done
printf '%s\n' "$files" | while IFS= read -r file; do
  was=$(certificate_in "$file")
  if ! ca=$(signer_of "$was"); then
    echo "no CA on this host has signed $file"
  elif [ ! -r "$(key_of "$ca")" ]; then
    echo "$(key_of "$ca") is missing: the key of that CA is elsewhere"
  elif ! lasts "$ca" 0; then
    echo "$ca has expired itself"
  elif ! why=$(has_begun "$ca"); then
    echo "$why"
  elif ! why=$(renewed "$was" "$ca"); then
    echo "cannot renew $file: $why"
  fi
done | must sort -u
