# Defines `in_yaml FILE TEMPLATE`, which prints values from a file of Kubernetes with kubectl, without connecting to
# anything.

# Arguments: a file, a Go template. Prints nothing if kubectl fails, because its error may quote a key.
in_yaml() {
  yaml_file=$1
  yaml_template=$2
  [ -f "$yaml_file" ] || return 1
  parsed=$(kubectl patch --kubeconfig /dev/null --local -f - --type merge -p '{}' \
    -o "go-template=$yaml_template" < "$yaml_file" 2> /dev/null) &&
    printf '%s\n' "$parsed"
}
