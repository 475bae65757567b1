"""Parsers for crictl: the containers of a host and the sandboxes of its pods, as typed data."""

from dataclasses import dataclass, field

from runbook.base.untrusted import ParseError, Untrusted, brief, from_json

__all__ = ["RuntimeContainer", "Sandbox", "parse_containers", "parse_sandboxes"]


@dataclass(frozen=True)
class RuntimeContainer:
    """One container of ``crictl ps -a -o json``; ``state`` is a CRI state such as ``CONTAINER_EXITED``.

    Names come from the kubelet's labels, because a container's own name may contain "etcd" for other reasons.
    """

    id: str
    name: str
    namespace: str
    pod: str
    state: str
    attempt: int
    created: int = field(default=0, compare=False)
    """In seconds since 1970."""
    image: str = field(default="", compare=False)
    """As its manifest named it; "" if the runtime has not kept that."""

    @property
    def running(self) -> bool:
        """Whether it runs or may run: every container counts that is not known to have exited."""
        return self.state != "CONTAINER_EXITED"


def parse_containers(text: str) -> tuple[RuntimeContainer, ...]:
    """Parse ``crictl ps -a -o json``, which has no exit codes (``crictl inspect`` has them)."""
    document = Untrusted(from_json(text, "crictl ps"), "crictl ps")
    if "containers" not in list(document):  # an empty list is printed too; without one this is other output
        raise ParseError(f"the output of `crictl ps` has no list of containers: {brief(text)}")
    return tuple(_parse_container(entry) for entry in document.children("containers"))


def _parse_container(entry: Untrusted) -> RuntimeContainer:
    labels = entry.optional_child("labels")
    metadata = entry.optional_child("metadata")
    return RuntimeContainer(
        id=entry.text("id"),
        name=labels.text("io.kubernetes.container.name", metadata.text("name", "")),
        namespace=labels.text("io.kubernetes.pod.namespace", ""),
        pod=labels.text("io.kubernetes.pod.name", ""),
        state=entry.text("state"),
        attempt=metadata.number("attempt", 0),
        created=entry.number("createdAt", 0) // 10**9,
        image=entry.optional_child("image").text("userSpecifiedImage", ""),
    )


@dataclass(frozen=True)
class Sandbox:
    """One pod sandbox of ``crictl pods -o json``. ``component`` is kubeadm's label on a control-plane pod.

    The kubelet keeps it ready as long as it wants the pod, even while no container runs in it.
    """

    id: str
    pod: str
    namespace: str
    component: str
    state: str

    @property
    def ready(self) -> bool:
        """Whether it is ready: every sandbox counts that is not known to be stopped."""
        return self.state != "SANDBOX_NOTREADY"


def parse_sandboxes(text: str) -> tuple[Sandbox, ...]:
    """Parse ``crictl pods -o json``."""
    document = Untrusted(from_json(text, "crictl pods"), "crictl pods")
    if "items" not in list(document):  # as for containers
        raise ParseError(f"the output of `crictl pods` has no list of pods: {brief(text)}")
    return tuple(_parse_sandbox(entry) for entry in document.children("items"))


def _parse_sandbox(entry: Untrusted) -> Sandbox:
    labels = entry.optional_child("labels")
    metadata = entry.optional_child("metadata")
    is_control_plane = labels.text("tier", "") == "control-plane"
    return Sandbox(
        id=entry.text("id"),
        pod=metadata.text("name", labels.text("io.kubernetes.pod.name", "")),
        namespace=metadata.text("namespace", labels.text("io.kubernetes.pod.namespace", "")),
        component=labels.text("component", "") if is_control_plane else "",
        state=entry.text("state"),
    )
