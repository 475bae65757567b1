# A function that reads a file of Kubernetes with kubectl, which connects to nothing for that. Read-only.

# Arguments: a file, a Go template. Prints nothing if kubectl fails, because its error may quote a key.
in_yaml() {
  [ -f "$1" ] || return 1
  parsed=$(kubectl patch --kubeconfig /dev/null --local -f - --type merge -p '{}' -o "go-template=$2" < "$1" 2> /dev/null) &&
    printf '%s\n' "$parsed"
}
