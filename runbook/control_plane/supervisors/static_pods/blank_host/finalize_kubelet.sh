# Makes the kubelet's kubeconfig name the certificate that the kubelet rotates.
#
# Follows mark_node.sh.
: from mark_node.sh "${work-}" again

[ "$(cat -- "${work%/*}/rotateCertificates")" = true ] || exit 0
until [ -e /var/lib/kubelet/pki/kubelet-client-current.pem ]; do
  again "the kubelet has no certificate of its own: see its log, and kubectl get csr"
done
exec kubeadm init phase kubelet-finalize all --config "$work/kubeadm.yaml"
