#!/bin/sh
# sh tests/matrix.sh 3.13: run the fast tests and the demo with that Python, from PATH, pyenv or conda-forge.
set -eu
version=$1
own=$PWD/.cache/matrix/python-$version
venv=$PWD/.cache/matrix/$version
for python in "python$version" "${PYENV_ROOT:-$HOME/.pyenv}/versions/$version".*/bin/python "$own/bin/python"; do
  if "$python" -c '' 2> /dev/null; then break; fi
done
"$python" -c '' 2> /dev/null ||
  micromamba create --yes --quiet --override-channels -c conda-forge --prefix "$own" "python=$version"
PYTHON=$python sh tools/setup.sh "$venv"
export PATH="$venv/bin:$PATH"
pytest -q -n auto
runbook demo
