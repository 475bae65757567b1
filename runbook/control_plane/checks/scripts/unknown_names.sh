# Prints those of the given host names that this host cannot resolve.

for name in "$@"; do
  getent hosts "$name" > /dev/null || echo "$name"
done
