"""Causes in the manifests or units of the control plane, and in what the kubelet does with its pods."""

from runbook.control_plane.facts.cause import (
    FILE_PATTERN,
    IMAGE_PATTERN,
    NEEDS_TO_START,
    Cause,
    Cure,
    Layer,
    LogKind,
    Need,
    ProblemSeverity,
)
from runbook.control_plane.facts.causes.consequences import ETCD_EFFECTS

MANIFEST_MISSING = Cause(
    id="manifest-missing",
    layer=Layer.PODS,
    title="A service has no manifest, or no usable unit file",
    remedy="put the manifest back, from a backup or from /etc/kubernetes/tmp, or let kubeadm write it again",
    cured_by=(Cure.RESTART,),
    prevents=NEEDS_TO_START,
)
MANIFEST_REFUSED = Cause(
    id="manifest-refused",
    layer=Layer.PODS,
    title="A manifest or a unit file is invalid",
    remedy="correct what the message names",
    prevents=NEEDS_TO_START,
    pattern="couldn't parse as pod|static pods may not|invalid pod: |Could not process manifest file",
    found_in=(LogKind.POD,),
    symptoms=("Could not process manifest file", "couldn't parse as pod"),
)
MANIFEST_COPY = Cause(
    id="manifest-copy",
    layer=Layer.PODS,
    title="A second file in the manifests directory starts the same pod",
    remedy="move the copy out of that directory",
    severity=ProblemSeverity.RISK,
    prevents=frozenset({Need.STOP_SERVICES}),
    explains=("manifest-not-applied",),
)
MANIFEST_NOT_APPLIED = Cause(
    id="manifest-not-applied",
    layer=Layer.PODS,
    title="The pod that runs is not the one in the manifest",
    remedy="make sure that the manifest is right; then type `systemctl restart kubelet`, and stop the old pod "
    "with `crictl stopp`",
    severity=ProblemSeverity.RISK,
)
PROCESS_WITHOUT_CONTAINER = Cause(
    id="process-without-container",
    layer=Layer.PODS,
    title="A service runs, but the kubelet's runtime has no container for it",
    remedy="if the kubelet's settings name the wrong runtime, correct them; otherwise end that process",
    prevents=NEEDS_TO_START | {Need.STOP_SERVICES},
)
VOLUME_MISSING = Cause(
    id="volume-missing",
    layer=Layer.PODS,
    title="A file or directory that a pod mounts is missing",
    remedy="put it back, or correct the volume's hostPath and type",
    prevents=NEEDS_TO_START,
    pattern="hostPath type check failed|cannot find volume|error mounting",
    found_in=(LogKind.POD, LogKind.SERVICE),
    subject=FILE_PATTERN,
    symptoms=("MountVolume.SetUp failed", "hostPath type check failed"),
)
USER_MISSING = Cause(
    id="user-missing",
    layer=Layer.PODS,
    title="A systemd service names a user or a group that the host lacks",
    remedy="create it, or correct User= and Group=",
    prevents=NEEDS_TO_START,
    symptoms=("status=217/USER", "status=216/GROUP"),
)
SANDBOX_IMAGE_MISSING = Cause(
    id="sandbox-image-missing",
    layer=Layer.PODS,
    title="The runtime lacks its pause image, and cannot pull it",
    remedy="load that image, or correct the sandbox image in /etc/containerd/config.toml",
    prevents=NEEDS_TO_START,
    pattern="failed to get sandbox image",
    subject=IMAGE_PATTERN,
    found_in=(LogKind.POD,),
    symptoms=("failed to get sandbox image",),
)
IMAGE_MISSING = Cause(
    id="image-missing",
    layer=Layer.PODS,
    title="The host lacks a pod's image, and cannot pull it",
    remedy="correct the image's name, or load it with `crictl pull` or `ctr -n k8s.io images import`",
    prevents=NEEDS_TO_START,
    pattern="ErrImagePull|ImagePullBackOff|ErrImageNeverPull|InvalidImageName",
    found_in=(LogKind.POD,),
    symptoms=("ImagePullBackOff", "ErrImagePull"),
)
POD_NOT_ADMITTED = Cause(
    id="pod-not-admitted",
    layer=Layer.PODS,
    title="The kubelet does not admit a pod, for example because it requests more than the host has",
    remedy="lower the pod's resource requests, or correct its node selector or its ports",
    prevents=NEEDS_TO_START,
    pattern="Pod admission denied|Failed to admit pod",
    found_in=(LogKind.POD,),
    symptoms=("Failed to admit pod",),
)
NO_HOST_NETWORK = Cause(
    id="no-host-network",
    layer=Layer.PODS,
    title="A pod of the control plane is not in its host's network",
    remedy="add `hostNetwork: true` to the pod's spec",
    explains=("address-missing",),
)
ADVERTISED_ADDRESS = Cause(
    id="advertised-address",
    layer=Layer.PODS,
    title="An API server sends the pods of the cluster to an address that its host does not have",
    remedy="correct --advertise-address, unless that address leads to this host",
    severity=ProblemSeverity.RISK,
    symptoms=("dial tcp 10.96.0.1:443: i/o timeout",),
)
PROBE_FAILS = Cause(
    id="probe-fails",
    layer=Layer.PODS,
    title="A probe cannot succeed, so the kubelet kills the container again and again",
    remedy="correct the probe's address, port and path; with --anonymous-auth=false, an API server refuses probes",
    symptoms=("Liveness probe failed", "Startup probe failed"),
)
KILLED_REPEATEDLY = Cause(
    id="killed-repeatedly",
    layer=Layer.PODS,
    title="A container is killed again and again, as after a failed probe",
    remedy="see why its probe fails, such as overload or a slow disk, or give the probe more time; `kubectl get "
    "events -n kube-system` has each kill",
    symptoms=("failed liveness probe, will be restarted",),
)
NO_CONTAINER = Cause(
    id="no-container",
    layer=Layer.PODS,
    title="The kubelet does not start a pod, for another reason",
    remedy="correct what the kubelet's log names",
    symptoms=("CreatePodSandboxError", "CreateContainerError"),
)
POD_STOPPED = Cause(
    id="pod-stopped",
    layer=Layer.PODS,
    title="A service was stopped, and has no failure of its own",
    remedy="start it",
    cured_by=(Cure.RESTART,),
)
UPGRADE_UNFINISHED = Cause(
    id="upgrade-unfinished",
    layer=Layer.PODS,
    title="The parts of the control plane have different versions",
    remedy="finish the upgrade with `kubeadm upgrade`, or put the former manifests of Kubernetes back; leave etcd's "
    "version",
    severity=ProblemSeverity.RISK,
)
DATA_DIRECTORY_CHANGED = Cause(
    id="data-directory-changed",
    layer=Layer.HOST,
    title="etcd was given another data directory, and its data is still in the former one",
    remedy="name the former directory in etcd's settings again",
    prevents=frozenset({Need.TRUST_DATA}),
    explains=(*ETCD_EFFECTS, "cannot-join", "log-damaged"),
)
