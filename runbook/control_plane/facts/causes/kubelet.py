"""Causes in the kubelet and the container runtime.

The patterns are from ``cmd/kubelet`` and ``pkg/kubelet`` in Kubernetes, from containerd, and from runc.
"""

from runbook.control_plane.facts.cause import NEEDS_TO_START, Cause, Cure, Layer, LogKind, ProblemSeverity
from runbook.control_plane.facts.causes.consequences import KUBELET_EFFECTS, NODE_EFFECTS
from runbook.control_plane.supervisors.kubeadm.kernel import TURN_SWAP_OFF, USE_CGROUP_V2

SERVICE_STOPPED = Cause(
    id="service-stopped",
    layer=Layer.KUBELET,
    title="The kubelet or the container runtime is stopped",
    remedy="start it",
    cured_by=(Cure.RESTART,),
    explains=KUBELET_EFFECTS,
    symptoms=("Kubelet stopped posting node status",),
)
SERVICE_UNUSABLE = Cause(
    id="service-unusable",
    layer=Layer.KUBELET,
    title="The systemd service of the kubelet or the runtime is masked, missing or invalid",
    remedy="type `systemctl unmask` for a masked service, or else install its package again; then start it",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    symptoms=("Unit kubelet.service is masked",),
)
SERVICE_DISABLED = Cause(
    id="service-disabled",
    layer=Layer.KUBELET,
    title="A systemd service does not start at boot",
    remedy="enable it with `systemctl enable`",
    severity=ProblemSeverity.RISK,
)
PROCESS_FROZEN = Cause(
    id="process-frozen",
    layer=Layer.KUBELET,
    title="A signal has suspended a service's process",
    remedy="let the process continue with `kill -CONT`",
)
SWAP_ON = Cause(
    id="swap-on",
    layer=Layer.KUBELET,
    title="The kubelet refuses to start while swap is on",
    remedy=TURN_SWAP_OFF,
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="[Rr]unning with swap on",
    found_in=(LogKind.DAEMON,),
    symptoms=("running with swap on is not supported",),
)
SWAP_AT_BOOT = Cause(
    id="swap-at-boot",
    layer=Layer.KUBELET,
    title="The next boot turns swap on, which the kubelet refuses",
    remedy="remove the swap from /etc/fstab",
    severity=ProblemSeverity.RISK,
)
CGROUP_V1 = Cause(
    id="cgroup-v1",
    layer=Layer.KUBELET,
    title="The kubelet refuses a host with cgroup v1",
    remedy=f"{USE_CGROUP_V2}, or set `failCgroupV1: false` in /var/lib/kubelet/config.yaml",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="host using cgroup v1",
    found_in=(LogKind.DAEMON,),
    symptoms=("kubelet is configured to not run on a host using cgroup v1",),
)
CGROUP_DRIVER = Cause(
    id="cgroup-driver",
    layer=Layer.KUBELET,
    title="The kubelet and the runtime do not use the same cgroup driver",
    remedy="make `cgroupDriver` in the kubelet's config.yaml agree with containerd's `SystemdCgroup`, and restart both",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="expected cgroupsPath to be of format|cgroup driver.* is different from|invalid slice name",
    found_in=(LogKind.DAEMON, LogKind.POD),
    symptoms=('expected cgroupsPath to be of format "slice:prefix:name" for systemd cgroups',),
)
CGROUP_UNUSABLE = Cause(
    id="cgroup-unusable",
    layer=Layer.KUBELET,
    title="The kubelet cannot set up its cgroups",
    remedy="enable the cgroup controllers on the kernel's command line, or correct the kubelet's cgroup settings",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern=r"Cgroup subsystem not mounted|failed to initialize top level QOS containers|mountpoint for \w+ not found"
    "|has some missing (?:paths|controllers)",
    found_in=(LogKind.DAEMON,),
    symptoms=("Failed to start ContainerManager",),
)
KUBELET_FLAG = Cause(
    id="kubelet-flag",
    layer=Layer.KUBELET,
    title="The kubelet has a flag that its version does not accept",
    remedy="remove or correct that flag in /var/lib/kubelet/kubeadm-flags.env, /etc/default/kubelet, or the "
    "kubelet's unit file",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="failed to parse kubelet flag|failed to validate kubelet flags|unknown flag|initial flags-based config",
    found_in=(LogKind.DAEMON,),
    symptoms=("failed to parse kubelet flag: unknown flag",),
)
KUBELET_CONFIG = Cause(
    id="kubelet-config",
    layer=Layer.KUBELET,
    title="The kubelet's configuration file is missing or invalid",
    remedy="correct the kubelet's config.yaml; another Node has a copy, and so has the ConfigMap kubelet-config",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="(?i:failed to load kubelet (?:config|dropin) file|failed to validate kubelet configuration)",
    found_in=(LogKind.DAEMON,),
    symptoms=("failed to load kubelet config file",),
)
KUBELET_CREDENTIALS = Cause(
    id="kubelet-credentials",
    layer=Layer.KUBELET,
    title="The kubelet cannot load its kubeconfig, its certificate or the CA",
    remedy="put /etc/kubernetes/kubelet.conf and the files that it names back; only a new Node needs "
    "bootstrap-kubelet.conf",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="unable to load (?:bootstrap )?kubeconfig|invalid kubeconfig|unable to load client CA file"
    "|unable to build bootstrap cert store|failed to initialize client certificate",
    found_in=(LogKind.DAEMON,),
    symptoms=(
        "unable to load bootstrap kubeconfig: stat /etc/kubernetes/bootstrap-kubelet.conf: no such file or directory",
    ),
)
KUBELET_NAME = Cause(
    id="kubelet-certificate-name",
    layer=Layer.KUBELET,
    title="The kubelet's certificate is for another Node",
    remedy="give the kubelet a kubelet.conf for its own Node",
    explains=(*NODE_EFFECTS, "node-missing"),
)
CANNOT_ROTATE = Cause(
    id="kubelet-cannot-rotate",
    layer=Layer.KUBELET,
    title="A kubelet works, but cannot rotate its certificate",
    remedy="see its request with `kubectl get csr`; if it is Pending, approve it with `kubectl certificate approve`, "
    "and check the ClusterRoleBinding kubeadm:node-autoapprove-certificate-rotation; otherwise correct that error",
    severity=ProblemSeverity.RISK,
    pattern="Failed while requesting a signed certificate|ertificate request was not signed|Unable to store the new",
)
KUBELET_CHECKPOINT = Cause(
    id="kubelet-checkpoint",
    layer=Layer.KUBELET,
    title="A state file of the kubelet is damaged, or does not fit its settings",
    remedy="remove the checkpoint file that the message names, and type `systemctl restart kubelet`",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="could not restore state from checkpoint|checkpoint is corrupted",
    found_in=(LogKind.DAEMON,),
    symptoms=("could not restore state from checkpoint",),
)
KERNEL_SETTING = Cause(
    id="kernel-setting",
    layer=Layer.KUBELET,
    title="The kubelet refuses a setting of the kernel",
    remedy="set that value with sysctl, and keep it in /etc/sysctl.d",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="invalid kernel flag",
    found_in=(LogKind.DAEMON,),
    symptoms=("invalid kernel flag",),
)
RUNTIME_WITHOUT_CRI = Cause(
    id="runtime-without-cri",
    layer=Layer.KUBELET,
    title="The container runtime runs without its CRI plugin",
    remedy='take "cri" out of `disabled_plugins` in /etc/containerd/config.toml, or correct what containerd\'s log '
    "says of that plugin; then restart containerd",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern=r"unknown service runtime\.v1",
    found_in=(LogKind.DAEMON, LogKind.KUBELET),
    symptoms=("unknown service runtime.v1.RuntimeService",),
)
RUNTIME_CONFIG = Cause(
    id="runtime-config",
    layer=Layer.KUBELET,
    title="The container runtime cannot load its configuration",
    remedy="correct /etc/containerd/config.toml, and type `systemctl restart containerd`",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="failed to (?:load|unmarshal) TOML|invalid (?:disabled |required )?plugin (?:key )?(?:URI|config)",
    found_in=(LogKind.DAEMON,),
    symptoms=("containerd: failed to load TOML",),
)
RUNTIME_UNREACHABLE = Cause(
    id="runtime-unreachable",
    layer=Layer.KUBELET,
    title="The kubelet gets no answer from the container runtime",
    remedy="restart the runtime if it hangs; otherwise correct the runtime's endpoint in the kubelet's flags or "
    "configuration",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
    pattern="validate service connection|validate CRI v1|container runtime is down|pleg was last seen active"
    "|Container runtime sanity check failed",
    found_in=(LogKind.DAEMON, LogKind.KUBELET),
    symptoms=("container runtime is down", "PLEG is not healthy"),
)
PROGRAM_MISSING = Cause(
    id="program-missing",
    layer=Layer.KUBELET,
    title="The program of a systemd service or a container cannot be started",
    remedy="correct the program's name, or install it again",
    prevents=NEEDS_TO_START,
    pattern="executable file not found|exec format error|status=203/EXEC|binary not installed"
    "|exec: .*no such file or directory",
    found_in=(LogKind.SERVICE, LogKind.POD, LogKind.DAEMON),
    symptoms=("executable file not found in $PATH", "status=203/EXEC"),
)
NETWORK_PLUGIN = Cause(
    id="network-plugin",
    layer=Layer.KUBELET,
    title="A Node has no working network plugin",
    remedy="put the plugin's file in /etc/cni/net.d back, or restart its pod on that Node",
    explains=(*NODE_EFFECTS, "network-plugin-not-ready"),
    pattern="NetworkPluginNotReady",
    found_in=(LogKind.KUBELET,),
    symptoms=("cni plugin not initialized",),
)
STATIC_POD_PATH = Cause(
    id="static-pod-path",
    layer=Layer.KUBELET,
    title="The kubelet does not read the directory that has the manifests",
    remedy="correct `staticPodPath` in the kubelet's config.yaml, and type `systemctl restart kubelet`",
    prevents=NEEDS_TO_START,
    explains=(*KUBELET_EFFECTS, "manifest-missing"),
    symptoms=("Unable to read config path",),
)
KUBELET_SKEW = Cause(
    id="kubelet-skew",
    layer=Layer.KUBELET,
    title="The kubelet is newer than the API server, or more than three minor versions older",
    remedy="install the kubelet of the control plane's version, and hold its package",
    severity=ProblemSeverity.RISK,
)
KUBELET_FAILS = Cause(
    id="kubelet-fails",
    layer=Layer.KUBELET,
    title="The kubelet ends at each start, for another reason",
    remedy="correct what the kubelet's log names",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
)
RUNTIME_FAILS = Cause(
    id="runtime-fails",
    layer=Layer.KUBELET,
    title="The container runtime ends at each start, for another reason",
    remedy="correct what the runtime's log names",
    prevents=NEEDS_TO_START,
    explains=KUBELET_EFFECTS,
)
KUBELET_COMPLAINS = Cause(
    id="kubelet-complains",
    layer=Layer.KUBELET,
    title="The kubelet of a Node that is not Ready runs, and logs errors",
    remedy="correct what the kubelet's log names",
    explains=("node-not-ready",),
    is_fallback=True,
)
