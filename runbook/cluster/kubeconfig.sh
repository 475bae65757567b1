# Functions that read a kubeconfig with kubectl, which connects to nothing for that. Read-only.

# Arguments: a kubeconfig, a JSONPath. Only the current context counts. An error might quote a key, so none is shown.
in_kubeconfig() {
  [ -f "$1" ] || return 0
  kubectl config view --kubeconfig "$1" --raw --minify -o "jsonpath={$2}" 2> /dev/null || :
}
embedded_certificate() { in_kubeconfig "$1" '.users[0].user.client-certificate-data'; }
# Prints the file with a kubeconfig's certificate: the one that it names, or else the kubeconfig itself.
certificate_file_of() {
  named=$(in_kubeconfig "$1" '.users[0].user.client-certificate')
  case $named in
    "") printf '%s\n' "$1" ;;
    /*) printf '%s\n' "$named" ;;
    *) printf '%s\n' "${1%/*}/$named" ;;
  esac
}
