# Durably removes a file from a store's directory.

directory=$1
name=$2
cd -- "$directory" 2>/dev/null || exit 3
rm -f -- "$name" && { sync -d . 2>/dev/null || sync; }
