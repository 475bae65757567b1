"""Read the objects of a source. What this machine cannot decrypt or decode, the API server may still have."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator
from functools import cached_property

from runbook.base.errors import Refused
from runbook.base.untrusted import ParseError
from runbook.etcd_files.format.object_names import kind_of, parts_of
from runbook.etcd_files.objects.cleaning import at
from runbook.etcd_files.objects.decoding import Decoded, Json
from runbook.etcd_files.objects.index import Index
from runbook.etcd_files.objects.order import DEFINITIONS, Wave, wave_of
from runbook.model.step import Command, Target
from runbook.undelete import sight
from runbook.undelete.item import kind_with_group
from runbook.undelete.parcel import compact
from runbook.undelete.selection import definition_key, readable

_DEFINITIONS = sight.Resource(DEFINITIONS, "apiextensions.k8s.io/v1", namespaced=False)


class Reader:
    """Only the API server can ask a KMS plugin. It lists an old revision until etcd compacts that."""

    def __init__(self, ask: sight.Ask, target: Target) -> None:
        self._ask = ask
        self._n = target
        self._lists: dict[tuple[str, str, int], dict[str, str]] = {}
        self._definitions: dict[str, Json] = {}

    def object(self, index: Index, key: bytes) -> Decoded:
        """Return a live key's object. Raises Refused."""
        try:
            found = index.object(key)
        except Refused:
            if through_api := self._through_api(index, key):
                return through_api
            raise
        self._complete(key, found)
        if found.unknown:
            return self._through_api(index, key) or found
        return self._as_served(index, key, found)

    def current(self, path: str) -> Json:
        """Return an object that the cluster has now; {} if it does not show one."""
        words = (*sight.kubectl(self._n), "get", "--raw", path)
        with contextlib.suppress(ParseError, ValueError, TypeError):
            result = self._ask(Command(words, self._n.plan.timeouts.command, changes=False, large_output=True))
            return dict(json.loads(sight.answer(result)))
        return {}

    def _as_served(self, index: Index, key: bytes, found: Decoded) -> Decoded:
        """An object stays in the version of its last write, which the API server may only read by now."""
        kind = kind_of(key)
        stored = found.body.get("apiVersion")
        if not (isinstance(stored, str) and isinstance(found.body.get("kind"), str)):
            return found
        group, _, version = stored.rpartition("/")
        if wave_of(kind) is not Wave.CUSTOM:
            is_stable = "alpha" not in version and "beta" not in version
            if is_stable:
                return found
            return self._through_api(index, key) or found
        resource = self._served.get(kind_with_group(found.body))
        if resource and resource.api_version == stored:
            return found
        spec = self._definition(index, kind).get("spec") or {}
        served = [one for one in spec.get("versions") or () if one.get("served")]
        if not served or any(one["name"] == version for one in served):
            return found
        if converted := self._through_api(index, key):
            return converted
        if at(spec, ("conversion", "strategy")) != "Webhook":  # the API server would change nothing else either
            best = next((one for one in served if one.get("storage")), served[0])
            found.body["apiVersion"] = f"{group}/{best['name']}"
        return found

    def _definition(self, index: Index, kind: str) -> Json:
        if kind not in self._definitions:
            self._definitions[kind] = self.current(_DEFINITIONS.path("", kind))
        if not self._definitions[kind].get("spec"):
            self._definitions[kind] = readable(self.object, index, definition_key(kind))
        return self._definitions[kind]

    def _complete(self, key: bytes, found: Decoded) -> None:
        """An API server takes the kind from the key, if somebody has put JSON without one into etcd."""
        if "kind" not in found.body or "apiVersion" not in found.body:
            for kind, resource in self._served.items():
                if resource.in_etcd == kind_of(key):
                    found.body = {"apiVersion": resource.api_version, "kind": kind.partition(".")[0], **found.body}

    def _through_api(self, index: Index, key: bytes) -> Decoded | None:
        kind, namespace, name = parts_of(key)
        which = (kind, namespace, index.revision)
        if which not in self._lists:
            self._lists[which] = dict(self._listed(*which))
        body = json.loads(self._lists[which].get(name, "null"))
        changed, _ = index.stored(key)  # a snapshot's revision may mean something else to this cluster
        return Decoded(body) if body and body["metadata"].get("resourceVersion") == str(changed) else None

    def _listed(self, kind: str, namespace: str, revision: int) -> Iterator[tuple[str, str]]:
        with contextlib.suppress(ParseError):
            for resource in (one for one in self._served.values() if one.in_etcd == kind):
                for body in sight.listed_whole(self._ask, self._n, resource.path(namespace), revision):
                    yield body["metadata"]["name"], compact(body)

    @cached_property
    def _served(self) -> dict[str, sight.Resource]:
        with contextlib.suppress(ParseError):
            return sight.parsed(sight.answer(self._ask(sight.look_first(self._n, ())))).served
        return {}
