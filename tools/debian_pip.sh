#!/bin/sh
# sh tools/debian_pip.sh DIRECTORY: fetch the distribution's wheel of pip into it, without root, and print its path.
# Debian and Ubuntu leave pip out of Python. apt checks the package's signature, and installs nothing.
set -eu

mkdir -p "$1/lists/partial" "$1/cache"
cd "$1"
# A slim container has no lists of packages, and the machine's own may be out of date.
own_apt() { apt-get -qq -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD/cache" -o Acquire::Languages=none "$@"; }
if ! apt-get -qq download python3-pip-whl > /dev/null 2>&1; then
  own_apt update > update.log 2>&1 || true # a broken source of another vendor does not matter
  own_apt download python3-pip-whl >&2 || { cat update.log >&2; exit 1; }
fi
dpkg-deb --extract python3-pip-whl_*.deb .
ls "$PWD"/usr/share/python-wheels/pip-*.whl
