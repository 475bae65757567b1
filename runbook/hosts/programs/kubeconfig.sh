# Defines functions that read a kubeconfig on the host, so that its private key never leaves the host.
: for callers "${cluster-}" "${server-}" "${trusts-}"

# Arguments: a kubeconfig, a JSONPath. Only the current context counts. An error might quote a key, so none is shown.
in_kubeconfig() {
  queried_config=$1
  json_path=$2
  [ -f "$queried_config" ] || return 0
  kubectl config view --kubeconfig "$queried_config" --raw --minify -o "jsonpath={$json_path}" 2> /dev/null || :
}
# kubectl takes long to start, so it is spared for a file that has kubeadm's layout line by line. Fails for any other.
in_kubeadms_layout() {
  laid_out_config=$1
  awk 'n == 9 && $0 == "    namespace: default" || n == 13 && $0 == "preferences: {}" { next }
    { is[++n] = $NF }
    /-data: / && ($NF !~ "^[A-Za-z0-9+/]+=?=?$" || length($NF) % 4) { layout = "invalid" }
    { sub(": [A-Za-z/][A-Za-z0-9+/:@._-]*[A-Za-z0-9+/]=*$", ": X"); layout = layout $0 "\n" }
    END {
      data = layout ~ /client-key-data/ ? "-data" : ""
      usual = "apiVersion: X\nclusters:\n- cluster:\n    certificate-authority-data: X\n    server: X\n  name: X\n"
      usual = usual "contexts:\n- context:\n    cluster: X\n    user: X\n  name: X\ncurrent-context: X\nkind: X\n"
      usual = usual "users:\n- name: X\n  user:\n    client-certificate" data ": X\n    client-key" data ": X\n"
      if (layout != usual || is[1] != "v1" || is[13] != "Config") exit 1
      if (is[6] != is[9] || is[10] != is[15] || is[11] != is[12]) exit 1
      print is[5] "|" (data ? "" : is[17]) "|" is[4] "|" (data ? is[17] : "") "|" is[6]
    }' 2> /dev/null < "$laid_out_config"
}
# Sets `cluster`, `server`, `trusts` (the CA), and `embedded` or `named` (the certificate or its file); "" if unknown.
read_kubeconfig() {
  kubeconfig_file=$1
  [ -f "$kubeconfig_file" ] && fields=$(in_kubeadms_layout "$kubeconfig_file") ||
    fields=$(in_kubeconfig "$kubeconfig_file" ".clusters[0].cluster.server}|{.users[0].user.client-certificate}|{\
.clusters[0].cluster.certificate-authority-data}|{.users[0].user.client-certificate-data}|{.clusters[0].name")
  server=${fields%%|*} fields=${fields#*|}
  named=${fields%%|*} fields=${fields#*|}
  trusts=${fields%%|*} fields=${fields#*|}
  embedded=${fields%%|*} cluster=${fields#*|}
  case $named in "" | /*) ;; *) named=${kubeconfig_file%/*}/$named ;; esac
}
embedded_certificate() (read_kubeconfig "$1" && printf %s "$embedded")
# Prints the file with a kubeconfig's certificate: the one that it names, or else the kubeconfig itself.
certificate_file_of() (read_kubeconfig "$1" && printf '%s\n' "${named:-$1}")
