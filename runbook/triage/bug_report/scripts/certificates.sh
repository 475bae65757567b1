# Prints the names and dates of each of the given certificates.
: from say.sh say

for file in "$@"; do
  say openssl x509 -noout -subject -issuer -serial -dates -ext subjectAltName -in "$file"
done
