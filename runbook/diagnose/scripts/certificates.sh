# Prints the names and dates of each of the given certificates.

for file in "$@"; do
  say openssl x509 -noout -subject -issuer -serial -dates -ext subjectAltName -in "$file"
done
