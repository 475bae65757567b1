"""What a client can meet on its way to a write: the endpoint, the API server, its rights, and the webhooks."""

from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, Cause, Layer, LogKind, ProblemSeverity
from runbook.control_plane.facts.causes.machine import OVERLOADED

_CUT_OFF = ("node-not-ready", "nodes-not-ready", "workers-not-ready", "leases-stale")

API_NOT_READY = Cause(
    id="api-not-ready",
    layer=Layer.PODS,
    title="An API server is not ready",
    remedy="correct what its log names; after a start it needs a minute",
    explains=("node-not-ready",),
    symptoms=("The connection to the server was refused - did you specify the right host or port?",),
)
CANNOT_REACH_ETCD = Cause(
    id="api-cannot-reach-etcd",
    layer=Layer.PODS,
    title="An API server cannot reach its etcd, which serves",
    remedy="correct the API server's --etcd-servers and its three files for etcd, or the firewall between the two",
    explains=("api-not-ready", "etcd-unreachable", "dependency-was-down", "node-not-ready"),
    symptoms=("[-]etcd failed: reason withheld",),
)
WRONG_ETCD_PORT = Cause(
    id="etcd-port-wrong",
    layer=Layer.PODS,
    title="An API server looks for etcd at a port that no member uses",
    remedy="correct the API server's --etcd-servers",
    prevents=NEEDS_TO_RUN_API,
    explains=CANNOT_REACH_ETCD.explains,
)
SECRETS_UNREADABLE = Cause(
    id="secrets-undecryptable",
    layer=Layer.PODS,
    title="An API server cannot decrypt Secrets",
    remedy="put every key that has encrypted a Secret back into the file of --encryption-provider-config, or start "
    "the KMS plugin; then restart the API server",
    explains=("api-not-ready", "leases-stale"),
    # grep reads this pattern too.
    pattern="no matching (prefix|key was) found[a-zA-Z ]*|identity transformer tried to read encrypted data"
    "|invalid padding on input|invalid PKCS7 data|message authentication failed|failed to decrypt( DEK)?"
    "|output array was not large enough|unable to transform (key|or decode)|StorageReadError",
    symptoms=("no matching key was found for the provided AES transformer", "[-]informer-sync failed"),
)
ENDPOINT_UNREACHABLE = Cause(
    id="endpoint-unreachable",
    layer=Layer.CLIENT,
    title="The API's endpoint does not answer, although an API server is ready",
    remedy="repair the load balancer, the virtual IP or the firewall, or correct the server in the kubeconfig",
    explains=_CUT_OFF,
    symptoms=("Unable to connect to the server: EOF", "connect: no route to host", "dial tcp: i/o timeout"),
)
ENDPOINT_UNRESOLVED = Cause(
    id="endpoint-unresolved",
    layer=Layer.CLIENT,
    title="The name of the API's endpoint does not resolve",
    remedy="put the name back into DNS or /etc/hosts, or correct /etc/resolv.conf",
    explains=_CUT_OFF,
    pattern=r"dial tcp: lookup |no such host",
    symptoms=("dial tcp: lookup: no such host",),
)
ENDPOINT_CERTIFICATE = Cause(
    id="endpoint-certificate",
    layer=Layer.CLIENT,
    title="Clients do not accept the certificate at the API's endpoint",
    remedy="check that the endpoint leads to this cluster; if the certificate lacks the endpoint's name, move "
    "apiserver.crt and its key away, and run `kubeadm init phase certs apiserver` with the cluster's --config",
    explains=_CUT_OFF,
    pattern="x509: ",
    symptoms=("tls: failed to verify certificate: x509: certificate is valid for",),
)
CREDENTIALS_REJECTED = Cause(
    id="credentials-rejected",
    layer=Layer.CLIENT,
    title="The API server does not accept a kubeconfig's credentials",
    remedy="check the API server's --client-ca-file, that the load balancer passes TLS through, and that the "
    "kubeconfig is of this cluster",
    explains=_CUT_OFF,
    pattern="Unauthorized|must be logged in|provide credentials|remote error: tls: .*certificate",
    symptoms=("error: You must be logged in to the server (Unauthorized)",),
)
SERVER_UNREACHABLE = Cause(
    id="kubeconfig-server-unreachable",
    layer=Layer.CLIENT,
    title="The server in the kubeconfig of a kubelet or a controller does not answer",
    remedy="correct the server in that file, or the network on the way to it; then restart the service",
)
PROXY = Cause(
    id="proxy-in-the-way",
    layer=Layer.CLIENT,
    title="A proxy variable sends the requests for the API to a proxy",
    remedy="add the endpoint's name or address to NO_PROXY, or remove HTTPS_PROXY",
    symptoms=("proxyconnect tcp", "Unable to connect to the server: Forbidden"),
)
ADMIN_FORBIDDEN = Cause(
    id="admin-forbidden",
    layer=Layer.CLIENT,
    title="The admin has lost its rights",
    remedy="with super-admin.conf, create the ClusterRoleBinding kubeadm:cluster-admins again; if it exists, check "
    "that the API server's --authorization-mode has RBAC",
    explains=("kubelet-unreachable",),
    pattern=r'User \\?"[^"]*" cannot ',
    symptoms=('User "kubernetes-admin" cannot list resource "nodes"',),
)
WEBHOOK_FAILS = Cause(
    id="webhook-fails",
    layer=Layer.CLIENT,
    title="An admission webhook does not answer, so writes fail",
    remedy="start the webhook's pods; until they run, let requests pass with `failurePolicy: Ignore`",
    explains=(*_CUT_OFF, "dependency-was-down", "request-fails", "webhook-without-pods"),
    symptoms=("Internal error occurred: failed calling webhook",),
)
WEBHOOK_WITHOUT_PODS = Cause(
    id="webhook-without-pods",
    layer=Layer.CLIENT,
    title="An admission webhook has no ready pod, so the writes that it checks fail",
    remedy="start the webhook's pods, or delete its configuration if it was uninstalled",
    severity=ProblemSeverity.RISK,
    symptoms=("no endpoints available for service",),
)
KUBELET_UNREACHABLE = Cause(
    id="kubelet-unreachable",
    layer=Layer.NODES,
    title="An API server cannot ask a kubelet, so `kubectl logs` and `exec` fail",
    remedy="open the kubelet's port 10250, approve its pending certificate request, or bind the user "
    "kube-apiserver-kubelet-client to the ClusterRole system:kubelet-api-admin, as the error says",
    severity=ProblemSeverity.RISK,
    follows_from=lambda problem, other: (
        other.host == problem.host
        and other.is_fault
        and other.cause.layer <= Layer.KUBELET
        and other.cause is not OVERLOADED
        and not other.cause.is_fallback
    ),
    symptoms=("error dialing backend", "Forbidden (user=kube-apiserver-kubelet-client"),
)
REQUEST_FAILS = Cause(
    id="request-fails",
    layer=Layer.CLIENT,
    title="An API server is ready, but requests fail",
    remedy="read the API server's log; if it is overloaded, stop the client that floods it, and check its "
    "--max-requests-inflight",
    explains=("leases-stale",),
    pattern=r"\((?:Timeout|ServerTimeout|TooManyRequests|InternalError|ServiceUnavailable)\)|etcdserver: "
    "|Unable to connect|was refused|deadline exceeded|Client.Timeout|no answer in time|timed out after"
    "|unexpected EOF|stream error: |rpc error: |http2: |connection reset",
    symptoms=("the server has received too many requests", "the server was unable to return a response in the time"),
)
API_SERVICE_UNAVAILABLE = Cause(
    id="api-service-unavailable",
    layer=Layer.CLIENT,
    title="An aggregated API does not answer, so no namespace can be deleted",
    remedy="start its pods, or delete its APIService if it is not used any more",
    severity=ProblemSeverity.RISK,
    symptoms=("couldn't get resource list for metrics.k8s.io/v1beta1",),
)
ADMISSION_FAILS = Cause(
    id="admission-fails",
    layer=Layer.CLIENT,
    title="An admission plugin or policy cannot judge requests, so it refuses them",
    remedy="correct the policy or the backend that the error names, or take the plugin out of the API server's "
    "--enable-admission-plugins",
    explains=(*_CUT_OFF, "dependency-was-down"),
    pattern='is forbidden: Post "|denying all modifications|no providers available to validate'
    "|failed to configure (?:binding|policy)|denied request: compilation (?:error|failed)",
    found_in=(LogKind.WRITE,),
    symptoms=("admission control is denying all modifications", "failed to configure binding"),
)
CONTROLLER_REFUSED = Cause(
    id="controller-refused",
    layer=Layer.CLIENT,
    title="The API server refuses the requests of a scheduler or a controller",
    remedy="give that user its role back, as a restart of an API server does for the built-in ones; if it is "
    "Unauthorized, correct the service's kubeconfig or the keys for tokens, and restart it",
    follows_from=lambda _, other: other.is_fault and other.cause.layer in (Layer.CERTIFICATES, Layer.ETCD),
    # The errors of add-ons are passed on in the same words.
    pattern='^(?!.*(?i:openapi|metric|webhook|authenticate)).*(?:(?:: |err=")Unauthorized(?:"|$)'
    '|is forbidden: User "[^"]*" cannot )',
    found_in=(LogKind.RUNNING,),
    symptoms=('User "system:kube-scheduler" cannot create resource "pods/binding"',),
)
OBJECT_DAMAGED = Cause(
    id="object-damaged",
    layer=Layer.CLIENT,
    title="The stored value of an object is damaged, so its kind cannot be listed",
    remedy="save a snapshot. If the object is a PersistentVolumeClaim or owns any, set the reclaim policy of those "
    "volumes to Retain. Then remove the key with `etcdctl del`, which also makes Kubernetes remove what the object "
    "owns, such as a Deployment's pods. Bring it back with `runbook undelete`, and name an older backup with "
    "--snapshot",
)
KIND_UNREADABLE = Cause(
    id="kind-unreadable",
    layer=Layer.CLIENT,
    title="An API server cannot list the objects of one kind",
    remedy="start the conversion webhook, or put back the version or the encryption key that the error names",
    follows_from=lambda _, other: other.id in (SECRETS_UNREADABLE.id, OBJECT_DAMAGED.id),
    # An error about a Secret may quote it.
    pattern=r"cacher \((?!secrets)[^)]*\): unexpected ListAndWatch error.*"
    "(?:conversion|convert|decod|unmarshal|proto: |no kind|transform|corrupt|json parse|yaml: )",
    found_in=(LogKind.RUNNING,),
    symptoms=("unexpected ListAndWatch error: failed to list",),
)
