#!/bin/sh
# Make the virtual environment with the locked packages. It needs no root, and may be interrupted and run again.
set -eu

venv=$1

say() {
  echo "setup: $*" >&2
  exit 1
}

python=${PYTHON:-$(command -v python3.15 || echo python3)}
command -v "$python" > /dev/null || say "$python is missing: install Python 3.15"
"$python" -c 'import sys; sys.exit(sys.version_info < (3, 15))' ||
  say "$("$python" --version) is too old: install Python 3.15, or name it, as in: make PYTHON=/opt/python/bin/python3"
# The demo's hosts run as another user, who may not be able to follow a link in your home directory.
python=$("$python" -c 'import os, sys; print(os.path.realpath(sys.executable))')
"$python" -c 'import compression.zstd, ssl, venv' 2> /dev/null ||
  say "$python lacks the module compression.zstd, ssl or venv of its standard library"

why_not_installed() {
  if "$python" -c 'import sys; sys.exit(sys.version_info < (3, 16))'; then
    echo "some have no wheel for $("$venv/bin/python" --version), and need a compiler. Use Python 3.15"
  elif [ "$(uname)" = Linux ] && ! getconf GNU_LIBC_VERSION > /dev/null 2>&1; then
    echo "some have no wheel for a Linux without glibc, such as Alpine, and need compilers for C and Rust"
  elif [ -e /etc/debian_version ] && [ ! -e /etc/ssl/certs/ca-certificates.crt ]; then
    echo "read pip's error above. If it is about a certificate, install ca-certificates"
  else
    echo "pip's error above has the cause. If it has found no version, check the network, or PIP_INDEX_URL"
  fi
}

# Print one package of the locked list, with its hashes.
locked() { awk -v start="$1==" '/^[^ ]/ { wanted = index($0, start) == 1 } wanted' requirements-dev.txt; }

# The distribution's pip only installs the locked one. It knows the user's index, proxy and certificates.
make_without_ensurepip() {
  "$python" -m venv --without-pip "$venv" || say "$venv could not be made"
  package=$("$python" -c 'import sys; print("python%d.%d-venv" % sys.version_info[:2])')
  wheel=$(sh tools/debian_pip.sh "$venv/first-pip") ||
    say "$python has no pip, and apt could not fetch one: mend the error above, or install $package"
  locked pip > "$venv/pip.txt"
  "$venv/bin/python" "$wheel/pip" install -q --no-compile --require-hashes --requirement "$venv/pip.txt" ||
    say "the locked pip could not be installed: $(why_not_installed)"
  rm -rf "$venv/first-pip"
}

# An interrupted set-up can leave a package half written, and pip would take it for installed.
unfinished=$venv/.unfinished
is_usable() {
  "$venv/bin/pip" --version > /dev/null 2>&1 && "$venv/bin/python" -c 'import sys; sys.exit(sys.version_info < (3, 15))'
}
if [ -e "$unfinished" ] || ! is_usable; then
  mkdir -p "$venv" || say "$venv could not be made"
  touch "$unfinished"
  rm -rf "${venv:?}/bin" "${venv:?}/lib" "$venv/first-pip"
  if "$python" -c 'import ensurepip' 2> /dev/null; then
    "$python" -m venv "$venv" || say "$venv could not be made"
  else
    make_without_ensurepip
  fi
fi
touch "$unfinished"

pip_install() { "$venv/bin/pip" install -qq --disable-pip-version-check --no-compile --no-deps "$@"; }

# The locked uv installs the rest several times faster than pip. It does not read pip's settings, so it is not used
# where those say where packages come from, or how to get there.
with_uv() {
  settings=$("$venv/bin/pip" config list) || return
  case $settings in *index* | *proxy* | *client-cert*) return 1 ;; esac
  locked uv > "$venv/uv.txt"
  pip_install --require-hashes --requirement "$venv/uv.txt" || return
  set -- "$venv/bin/uv" pip install --quiet --system-certs --python "$venv/bin/python" --no-deps
  "$@" --require-hashes --requirement requirements-dev.txt && "$@" --no-build-isolation --editable .
}

# Only files whose hash is in the list are installed, whatever the index offers. That covers pip and setuptools too, so
# our own package is built with what is already there. The list is complete, so nothing is resolved: Debian's pip would
# look for the newest release of a package that another one names with an extra, and then refuse it.
if ! with_uv; then
  pip_install --require-hashes --requirement requirements-dev.txt ||
    say "the locked packages could not be installed: $(why_not_installed)"
  pip_install --no-build-isolation --editable . || say "runbook itself could not be installed"
fi
rm "$unfinished"
