#!/bin/sh
# Run the fast tests and the demo with each supported Python that this machine has.
# sh tests/matrix.sh [PYTHON…]; without arguments, interpreters are taken from PATH and from pyenv.
set -u
if [ $# -eq 0 ]; then
  for version in 3.11 3.12 3.13 3.14; do
    found=
    for python in "python$version" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$version".*/bin/python; do
      if "$python" -c '' 2> /dev/null; then found=$python && break; fi
    done
    if [ -n "$found" ]; then set -- "$@" "$found"; else echo "Python $version: not on this machine"; fi
  done
fi
code=0
for python in "$@"; do
  version=$("$python" -c 'import platform; print(platform.python_version())') || exit 1
  venv=$PWD/.cache/matrix/$version
  if PYTHON=$python sh tests/setup.sh "$venv" && "$venv/bin/pytest" -q -n auto &&
    PATH=$venv/bin:$PATH "$venv/bin/python" -m tests.demo > "$venv/demo.txt" 2>&1; then
    echo "Python $version: passed"
  else
    echo "Python $version: FAILED"
    code=1
  fi
done
exit "$code"
