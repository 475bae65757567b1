# Signs each of the given certificates again if it lacks one of the given names, and keeps the old file.
#
# Arguments: the three directories of renewable.sh, the directory for the old files or "" for a trial, then pairs of a
# certificate and names. A certificate keeps its key and its other names, so that it is valid at the old and at the new
# address.
: from must.sh must
: from renewable.sh certificate_in has_begun is_signed_by key_of public_key seconds_left signed_again signer_of
: from renewable.sh with_certificate x509
: from replace_file.sh keep_in replace_file
: for renewable.sh "${configs-}" "${of_etcd-}" "${pki-}"

set -euf
umask 077
of_etcd=$1 pki=$2 configs=$3 old=$4
shift 4
fail() { echo "$1" >&2; exit 1; }
# Arguments: a certificate, names. Prints those that it lacks.
lacking() {
  checked_text=$1
  checked_names=$2
  for name in $(printf '%s' "$checked_names" | must tr , ' '); do
    case $name in IP:*) option=-checkip ;; *) option=-checkhost ;; esac
    x509 "$checked_text" -noout "$option" "${name#*:}" | grep -q 'does match' || printf '%s\n' "$name"
  done | must paste -s -d , -
}
command -v openssl > /dev/null || fail "the program openssl is missing"
while [ "$#" -gt 0 ]; do
  file=$1
  wanted_names=$2
  was=$(certificate_in "$file")
  names=$(lacking "$was" "$wanted_names")
  shift 2
  [ -n "$was" ] || fail "$file has no certificate"
  [ -n "$names" ] || continue
  ca=$(signer_of "$was") || fail "no CA on this host has signed $file"
  [ -r "$(key_of "$ca")" ] || fail "$(key_of "$ca") is missing: the key of that CA is elsewhere"
  why=$(has_begun "$ca") || fail "$why"
  days=$(( $(seconds_left "$was") / 86400 + 1 ))
  [ "$days" -gt 365 ] || days=365
  new=$(signed_again "$was" "$ca" "$(public_key "$was")" "$days" "$names") || fail "openssl cannot sign $file again"
  is_signed_by "$new" "$ca" || fail "openssl would change the issuer of $file"
  [ -z "$(lacking "$new" "$names")" ] || fail "openssl does not add $names to $file"
  [ -n "$old" ] || continue
  real=$(readlink -f -- "$file")
  keep_in "$old" "$real"
  text=$(with_certificate "$new" "$real")
  printf '%s\n' "$text" | replace_file "$real"
done
