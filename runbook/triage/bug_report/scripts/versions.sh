# Prints the version of each of the given programs.
#
# A missing program is not an error.
: from say.sh have say

for tool in "$@"; do
  have "$tool" || { printf '\n%s is not installed on this host\n' "$tool"; continue; }
  case ${tool##*/} in
    kubelet | containerd | crio) say "$tool" --version ;;
    kubectl) say kubectl version --client ;;
    kubeadm) say kubeadm version -o short ;;
    *) say "$tool" version ;;
  esac
done
