#!/bin/sh
# sh tools/packages.sh PROGRAM:PACKAGE...: as root on Debian, install the package of each program that is missing.
# Elsewhere it names them, and the tests that need them are skipped.
set -eu
missing=
for pair in "$@"; do
  command -v "${pair%%:*}" > /dev/null || missing="$missing ${pair#*:}"
done
[ -n "$missing" ] || exit 0
if [ "$(id -u)" != 0 ] || ! command -v apt-get > /dev/null; then
  echo "some tests need these Debian packages:$missing"
  exit 0
fi
echo "installing$missing"
apt-get update -qq
# shellcheck disable=SC2086 # one word for each package
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing > /dev/null
