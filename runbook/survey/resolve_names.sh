# Arguments: host names. Prints each name with one address per line, as the host resolves it.

for name in "$@"; do
  getent ahosts "$name" | while read -r address _; do echo "$name $address"; done | must sort -u
done
:
