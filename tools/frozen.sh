#!/bin/sh
# sh tools/frozen.sh COMMIT COMMAND...: run a command in a clone of that commit, with a virtual environment of its own.
# Edits in this checkout do not reach it. The clone is removed afterwards.
set -eu
commit=$(git rev-parse --quiet --verify "$1^{commit}") || { echo "frozen: there is no commit $1" >&2; exit 2; }
shift
[ -z "$(git status --porcelain)" ] || echo "frozen: your uncommitted changes are left out"
mkdir -p .cache
copy=$(mktemp -d "$PWD/.cache/frozen.XXXXXX")
trap 'rm -rf "$copy"' EXIT
trap 'exit 130' INT TERM
chmod 755 "$copy" # some tests run the program as another user
git clone --quiet --no-checkout . "$copy"
cd "$copy"
git checkout --quiet --detach "$commit"
unset MAKEFLAGS PYTHONPATH RESULTS RUNBOOK_RECORD RUNBOOK_TEST_HOSTS RUNBOOK_EXAMPLES
make --silent setup
PATH=$copy/.venv/bin:$PATH "$@"
