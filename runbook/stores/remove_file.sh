# Durably removes a file from a store's directory.

cd -- "$1" 2>/dev/null || exit 3
rm -f -- "$2" && { sync -d . 2>/dev/null || sync; }
