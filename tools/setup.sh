#!/bin/sh
# Make the virtual environment with the locked packages. Run twice without harm.
set -eu

venv=$1
python=${PYTHON:-python3}
# The distribution's Python is built with optimisations. One from pyenv is not, and needs a third more time.
if [ -z "${PYTHON:-}" ] && /usr/bin/python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))' 2> /dev/null; then
  python=/usr/bin/python3
fi

say() {
  echo "setup: $*" >&2
  exit 1
}

command -v "$python" > /dev/null || say "$python is missing: install Python 3.11 or newer (Debian: apt-get install python3 python3-venv)"
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 11))' ||
  say "$("$python" --version) is too old: Python 3.11 or newer is needed (name another: make PYTHON=python3.12 …)"

if ! "$python" -c 'import ensurepip, venv' 2> /dev/null; then
  # Debian keeps these two in a package of their own.
  if [ "$(id -u)" = 0 ] && command -v apt-get > /dev/null; then
    # shellcheck disable=SC2015 # `say` also ends a failed `update`
    apt-get update -qq && apt-get install -y -qq python3-venv || say "python3-venv could not be installed"
  else
    say "Python's venv module is missing (Debian: apt-get install python3-venv)"
  fi
fi

[ -x "$venv/bin/python" ] || "$python" -m venv "$venv" || say "$venv could not be made"

pip_install() { "$venv/bin/pip" install -qq --disable-pip-version-check --no-compile --no-deps "$@"; }

# The locked uv installs the rest several times faster than pip. It does not read pip's settings, so it is not used
# where those say where packages come from, or how to get there.
with_uv() {
  settings=$("$venv/bin/pip" config list) || return
  case $settings in *index* | *proxy* | *client-cert*) return 1 ;; esac
  awk '/^[^ ]/ { wanted = /^uv==/ } wanted' requirements-dev.txt > "$venv/uv.txt"
  pip_install --require-hashes --requirement "$venv/uv.txt" || return
  set -- "$venv/bin/uv" pip install --quiet --system-certs --python "$venv/bin/python" --no-deps
  "$@" --require-hashes --requirement requirements-dev.txt && "$@" --no-build-isolation --editable .
}

# Only files whose hash is in the list are installed, whatever the index offers. That covers pip and setuptools too, so
# our own package is built with what is already there. The list is complete, so nothing is resolved: Debian's pip would
# look for the newest release of a package that another one names with an extra, and then refuse it.
if with_uv; then exit 0; fi
pip_install --require-hashes --requirement requirements-dev.txt ||
  say "the locked packages could not be installed: check the network, or PIP_INDEX_URL"
pip_install --no-build-isolation --editable . || say "runbook itself could not be installed"
