# Prints the addresses that the given host names resolve to on this host, with one name and address on each line.
: from must.sh must

for name in "$@"; do
  getent ahosts "$name" | while read -r address _; do echo "$name $address"; done | must sort -u
done
:
