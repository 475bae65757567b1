"""Parse the names of Kubernetes objects as people type them. Every option, URL and plan key with one is read here.

``runbook.etcd_files.format.object_names`` compares a parsed name with the keys in etcd.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.model import kinds

FORMS = "KIND/NAMESPACE/NAME, KIND/NAME, a whole KIND, /KEY or /PREFIX/"
_KIND = r"[A-Za-z][A-Za-z0-9.-]*"
_OBJECT = re.compile(rf"{_KIND}(/[^/\s]+){{0,2}}")
_OPTION = re.compile(r"(?:^|[\s+]+)(?:-n[\s+=]*|--namespace[\s+=]+)([^\s+]+)")
"""kubectl's option. In a URL, a space is often written as +."""
_NAMESPACE = re.compile(r"[a-z0-9-]+")
_VERSION = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")


@dataclass(frozen=True)
class ObjectName:
    """One object, all objects of a kind (no ``name``), or a ``key`` of etcd, which is a prefix if it ends with /.

    ``kind`` and ``group`` are as typed, in lower case. ``namespace`` was part of the name. ``within`` was given with
    ``-n``, which does not apply to objects without a namespace, as in kubectl.
    """

    kind: str = ""
    group: str = ""
    namespace: str = ""
    name: str = ""
    within: str = ""
    key: str = ""

    def __str__(self) -> str:
        path = "/".join(filter(None, (".".join(filter(None, (self.kind, self.group))), self.namespace, self.name)))
        return (self.key or path) + (f" -n {self.within}" if self.within else "")

    @property
    def single(self) -> bool:
        """True if this names one object or key."""
        return bool(self.name) or (bool(self.key) and not self.key.endswith("/"))

    @cached_property
    def groups(self) -> tuple[str, ...]:
        """What the typed group may mean: kubectl also takes a version before it, as in ``deployments.v1.apps``."""
        version = _VERSION.match(self.group)
        return (self.group, self.group[version.end() :]) if version else (self.group,)

    @cached_property
    def built_in(self) -> str:
        """The built-in kind that this means, by its name in etcd; "" for a custom resource."""
        own_group = "." not in self.groups[-1] or self.groups[-1].endswith(".k8s.io")
        return kinds.built_in(self.kind) if own_group and not self.key else ""

    @property
    def lacks_namespace(self) -> bool:
        """True for an object without a namespace, if its built-in kind has them."""
        return bool(self.name) and not (self.namespace or self.within) and self.built_in in kinds.NAMESPACED

    @property
    def fault(self) -> str:
        """Why no built-in object can have this name, as the rest of a sentence after it; "" if one can.

        A custom resource may have the kind of a built-in one and another scope, as Longhorn's nodes do. So data, where
        there is any, is asked first.
        """
        if self.lacks_namespace:
            return f"has no namespace; write {replace(self, namespace='NAMESPACE')}, or {self} -n NAMESPACE"
        if self.namespace and self.built_in in kinds.CLUSTER_WIDE:
            return f"has a namespace, but {self.built_in} have none; write {replace(self, namespace='')}"
        if self.namespace and not _NAMESPACE.fullmatch(self.namespace):
            return "has an invalid namespace; allowed are a-z, 0-9 and -"
        if self.built_in and "*" in self.name and self.built_in not in kinds.FREELY_NAMED:
            return "has a wildcard; name one object, or the whole kind"
        if self.built_in and self.name != self.name.lower() and self.built_in not in kinds.FREELY_NAMED:
            return f"has capital letters; write {replace(self, name=self.name.lower())}"
        return ""


def parse_object(text: str, within: str = "") -> ObjectName:
    """Parse one name, such as ``deployment/shop/web``, ``deploy/web -n shop``, ``deploy web`` or ``configmaps``.

    ``within`` is the value of the command's own ``-n``. Raises ValueError; its message continues a sentence after the
    text.
    """
    if not text.isprintable():
        raise ValueError("contains a control character")
    if re.fullmatch(r"/\S+", text):
        return ObjectName(key=text, within=within)
    options, bare = _OPTION.findall(text), _OPTION.sub("", text).strip()
    bare = re.sub(rf"^({_KIND})[ +]+(?=[^/\s]+$)", r"\1/", bare)
    if not _OBJECT.fullmatch(bare):
        raise ValueError(f"is not {FORMS}")
    if not all(map(_NAMESPACE.fullmatch, options)):
        raise ValueError("has an invalid namespace; allowed are a-z, 0-9 and -")
    typed, *rest = bare.split("/")
    kind, _, group = typed.lower().partition(".")
    namespace, name = ["", "", *rest][-2:]
    spaces = list(dict.fromkeys(filter(None, (namespace, *options, within))))
    if len(spaces) > 1:
        raise ValueError(f"has two namespaces, {spaces[0]} and {spaces[1]}")
    found = ObjectName(kind, group, namespace, name)
    if namespace or not spaces or found.built_in in kinds.CLUSTER_WIDE:
        return found
    return replace(found, within=spaces[0])


def parse_objects(words: Sequence[str], within: str = "") -> tuple[ObjectName, ...]:
    """Parse a command's arguments. As in kubectl, they may be ``KIND,KIND``, or ``KIND NAME NAME``.

    Raises ValueError with a whole sentence.
    """
    if len(words) > 1 and not any("/" in word or " " in word for word in words):
        words = [f"{kind}/{name}" for kind in words[0].split(",") for name in words[1:]]
    found = []
    for word in (one for each in words for one in ([each] if "/" in each else each.split(","))):
        try:
            found.append(parse_object(word, within))
        except ValueError as error:
            raise ValueError(f"the object {word!r} {error}") from None
    return tuple(found)


def secret_path(text: str) -> str:
    """Return NAMESPACE/NAME of the Secret that a plan names; the text itself if it names none."""
    if text.count("/") == 1 and " " not in text:  # also if the namespace is called "secret"
        return text
    for candidate in (text, f"secret/{text}"):
        if (found := _one(candidate)) and found.built_in == "secrets" and not found.lacks_namespace:
            return f"{found.namespace or found.within}/{found.name}"
    return text


def rbac_path(text: str) -> str:
    """Return KIND/[NAMESPACE/]NAME with the kind in the singular; the text itself if it names no role or binding."""
    found = _one(text)
    if not found or found.built_in not in ("clusterroles", "clusterrolebindings", "roles", "rolebindings"):
        return text
    return "/".join(filter(None, (found.built_in.removesuffix("s"), found.namespace or found.within, found.name)))


def _one(text: str) -> ObjectName | None:
    try:
        found = parse_object(text)
    except ValueError:
        return None
    return found if found.name else None
