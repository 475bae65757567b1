"""A stand-in for the kube-apiserver, started with its manifest's own flags.

Like the real one it needs etcd (its own, over TLS, through etcd's JSON gateway) and writes to it all the time (its own
lease). It serves health, discovery and plain get, list, watch (see `apiwatch`), create, update and delete of the
resources in `kubeobjects`, from etcd's own content below /registry. For a second after its start it answers 403 to
everything except health and version, like the real one while its RBAC caches load. Values are JSON; real ones are
mostly protobuf, and show only their names. It has only merge patches, no label selectors, no graceful deletion, no
authorisation beyond "has a certificate of the cluster". An update of a missing object creates it, unless the update
names a uid. A dry run stores nothing.
"""

from __future__ import annotations

import json
import os
import secrets
import ssl
import sys
import threading
import time
from typing import Any

from runbook.lab.guest import bodies, kernel, kubeobjects
from runbook.lab.guest.apiwatch import Selector, watch
from runbook.lab.guest.etcdkv import Etcd, b64
from runbook.lab.guest.jsonhttp import Answer, Client, Request, client_context, serve
from runbook.lab.guest.kubeapi import rfc3339
from runbook.lab.guest.wire import KUBERNETES

START_LIMIT = 20.0  # seconds within which etcd must answer; then it gives up, like the real one
RBAC_LOADS = 1.0  # seconds after its start in which it forbids everything that needs a right; the real one: 0.5 to 2
LEASE_EVERY = 5.0
LEASE_TTL = 15
NO_CERTIFICATE_NEEDED = ("/healthz", "/livez", "/readyz", "/version")
Json = dict[str, Any]


class ApiServer:
    """Answers requests with etcd's data."""

    def __init__(self, flags: dict[str, str]) -> None:
        self.flags = flags
        self.serving_since = time.monotonic()
        self.local = threading.local()
        self.servers = flags["etcd-servers"].split(",")
        self.server = self.servers[0]
        self.context = None
        if self.server.startswith("https:"):
            self.context = client_context(flags["etcd-cafile"], flags["etcd-certfile"], flags["etcd-keyfile"])

    @property
    def etcd(self) -> Etcd:
        """This thread's connection to etcd."""
        if getattr(self.local, "server", "") != self.server:
            self.local.server = self.server
            self.local.etcd = Etcd(Client(self.local.server, self.context, timeout=5.0))
        etcd: Etcd = self.local.etcd
        return etcd

    def etcd_answers(self) -> bool:
        """Return True if etcd answers the real API server's probe: a linearizable read of a key called health.

        If not, all threads turn to the next member in --etcd-servers.
        """
        try:
            self.etcd.range(b"/registry/health", limit=1)
        except OSError:
            self.server = self.servers[(self.servers.index(self.local.server) + 1) % len(self.servers)]
            return False
        return True

    def handle(self, request: Request) -> Answer:
        """Answer one request."""
        if request.path.split("/")[1] in ("healthz", "livez", "readyz"):
            return self.health(request)
        try:
            self.admit(request)
            target = kubeobjects.parse_path(request.path)
            as_table = "as=Table" in request.headers.get("accept", "")
            if target and request.method == "GET" and request.flag("watch"):
                return 200, "application/json", watch(self.etcd, target, request, as_table)
            code, body = self.route(request, target, as_table)
        except kubeobjects.Refusal as refusal:
            code = refusal.code
            body = refusal.body
        except OSError as error:
            code = 500
            body = kubeobjects.status_object(500, "InternalError", f"etcdserver: {error}")
        return code, "application/json", json.dumps(body).encode() + b"\n"

    def health(self, request: Request) -> Answer:
        """Answer /livez, /readyz and /healthz, with ?verbose."""
        endpoint = request.path.split("/")[1]
        is_healthy = self.etcd_answers()
        if not is_healthy and request.path.startswith(f"/{endpoint}/etcd"):
            reason = b"internal server error: error getting data from etcd: context deadline exceeded\n"
            return 500, "text/plain; charset=utf-8", reason
        mark = "[+]etcd ok" if is_healthy else "[-]etcd failed: reason withheld"
        lines = ["[+]ping ok", "[+]log ok", mark]
        if endpoint == "readyz":
            lines += [
                "[+]etcd-readiness ok" if is_healthy else "[-]etcd-readiness failed: reason withheld",
                "[+]informer-sync ok",
            ]
            lines += ["[+]shutdown ok"]
        lines += [
            "[+]poststarthook/rbac/bootstrap-roles ok",
            f"{endpoint} check {'passed' if is_healthy else 'failed'}",
        ]
        verbose = "verbose" in request.query or not is_healthy
        text = "\n".join(lines) + "\n" if verbose else "ok"
        return (200 if is_healthy else 500), "text/plain; charset=utf-8", text.encode()

    def admit(self, request: Request) -> None:
        """Refuse clients without a certificate of the cluster, and all clients while RBAC caches would still load."""
        is_loading_rbac = time.monotonic() < self.serving_since + RBAC_LOADS
        if (request.user is None or is_loading_rbac) and request.path not in NO_CERTIFICATE_NEEDED:
            user = request.user or "system:anonymous"
            message = f'forbidden: User "{user}" cannot {request.method.lower()} path "{request.path}"'
            raise kubeobjects.Refusal(403, kubeobjects.status_object(403, "Forbidden", message))

    def route(self, request: Request, target: kubeobjects.Target | None, as_table: bool) -> tuple[int, Json]:
        """Find the resource or document that a request means."""
        if request.path == "/version":
            return 200, {
                "major": "1",
                "minor": "30",
                "gitVersion": f"{KUBERNETES}+runbook-lab",
                "platform": "linux/amd64",
            }
        document = kubeobjects.discovery(request.path)
        if document is not None:
            return 200, document
        if target is None:
            raise kubeobjects.Refusal(404, kubeobjects.not_found(None))
        if request.method == "GET":
            if target.name:
                return 200, self.get(target, as_table)
            return 200, _page(self.list(target, Selector.from_request(target, request), as_table), request)
        if request.method == "DELETE" and target.name:
            return 200, self.delete(target)
        if request.method == "PATCH" and request.headers.get("content-type") == "application/merge-patch+json":
            patched = kubeobjects.apply_merge_patch(self.get(target, as_table=False), json.loads(request.body))
            request.body = json.dumps(patched).encode()
            return self.write(target, request)
        if request.method in ("PUT", "POST"):
            return self.write(target, request)
        raise kubeobjects.Refusal(
            405,
            kubeobjects.status_object(
                405, "MethodNotAllowed", f"the lab's API server does not support {request.method}"
            ),
        )

    def get(self, target: kubeobjects.Target, as_table: bool) -> Json:
        """Return one object."""
        key = target.resource.key(target.namespace, target.name)
        pairs, revision = self.etcd.range(key)
        if not pairs:
            raise kubeobjects.Refusal(404, kubeobjects.not_found(target))
        item = kubeobjects.decode(*pairs[0])
        return kubeobjects.table(target.resource, [item], revision) if as_table else item

    def list(self, target: kubeobjects.Target, selector: Selector, as_table: bool) -> Json:
        """Return all objects, or all of one namespace; always the newest, whatever `resourceVersion` the request names.

        The real one's watch cache answers 504 "Too large resource version" if that revision is in the future.
        """
        resource = target.resource
        pairs, revision = self.etcd.range(resource.key(target.namespace, ""), prefix=True)
        objects = (kubeobjects.decode(*pair) for pair in pairs)
        items = [item for item in objects if selector.matches(item)]
        if as_table:
            return kubeobjects.table(resource, items, revision)
        head = {"kind": f"{resource.kind}List", "apiVersion": resource.api_version}
        return {**head, "metadata": {"resourceVersion": str(revision)}, "items": items}

    def delete(self, target: kubeobjects.Target) -> Json:
        """Remove one object. A namespace is first marked, then emptied, as the real namespace controller does."""
        if target.resource.kind == "Namespace":
            marked = self.get(target, as_table=False)
            marked["metadata"]["deletionTimestamp"] = rfc3339()
            self.etcd.put(target.resource.key("", target.name), json.dumps(marked).encode())
            for resource in kubeobjects.RESOURCES:
                if not resource.namespaced:
                    continue
                pairs, _ = self.etcd.range(resource.key(target.name, ""), prefix=True, keys_only=True)
                for key, _value, _revision in pairs:
                    self.etcd.delete(key)
        if not self.etcd.delete(target.resource.key(target.namespace, target.name)):
            raise kubeobjects.Refusal(404, kubeobjects.not_found(target))
        return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success"}

    def write(self, target: kubeobjects.Target, request: Request) -> tuple[int, Json]:
        """Create or replace an object; if it names a version, replace only that version."""
        try:
            body = bodies.parse(request.body)
            meta = body.setdefault("metadata", {})
            name = target.name or meta["name"]
        except (ValueError, KeyError, TypeError) as error:
            raise kubeobjects.Refusal(
                400, kubeobjects.status_object(400, "BadRequest", f"not an object: {error}")
            ) from error
        resource = target.resource
        key = resource.key(target.namespace, name)
        pairs, _ = self.etcd.range(key)
        old = kubeobjects.decode(*pairs[0]) if pairs else None
        if request.method == "POST" and old:
            message = f'{resource.plural} "{name}" already exists'
            raise kubeobjects.Refusal(409, kubeobjects.status_object(409, "AlreadyExists", message))
        expected = meta.pop("resourceVersion", None)
        old_meta = old["metadata"] if old else {}
        old_meta.pop("resourceVersion", None)
        if target.subresource == "status" and old:
            body = {**old, "status": body.get("status", {})}
            meta = {**old_meta, "labels": {**meta.get("labels", {}), **old_meta.get("labels", {})}}
            body["metadata"] = meta
        if meta.get("uid") and meta["uid"] != old_meta.get("uid"):
            message = f'Operation cannot be fulfilled on {resource.plural} "{name}": Precondition failed: UID'
            raise kubeobjects.Refusal(409, kubeobjects.status_object(409, "Conflict", message))
        meta.update(
            name=name,
            uid=old_meta.get("uid") or _new_uid(),
            creationTimestamp=old_meta.get("creationTimestamp") or rfc3339(),
        )
        if resource.namespaced:
            meta["namespace"] = target.namespace
        body.update(apiVersion=resource.api_version, kind=resource.kind)
        if "dryRun" in request.options:
            return (200 if old else 201), body
        stored_revision = pairs[0][2] if pairs else 0
        expected_revision = int(expected) if expected else stored_revision
        revision = self.etcd.put_if(key, json.dumps(body).encode(), expected_revision)
        if revision is None:
            message = f'Operation cannot be fulfilled on {resource.plural} "{name}": the object has been modified'
            raise kubeobjects.Refusal(409, kubeobjects.status_object(409, "Conflict", message))
        meta["resourceVersion"] = str(revision)
        return (200 if old else 201), body

    def keep_lease(self) -> None:
        """Write the master lease repeatedly, like every real API server; never returns."""
        address = self.flags["advertise-address"]
        value = {"kind": "Endpoints", "apiVersion": "v1", "subsets": [{"addresses": [{"ip": address}]}]}
        while True:
            try:
                lease = self.etcd.call("/v3/lease/grant", {"TTL": LEASE_TTL})["ID"]
                key = f"/registry/masterleases/{address}".encode()
                self.etcd.call(
                    "/v3/kv/put", {"key": b64(key), "value": b64(json.dumps(value).encode()), "lease": lease}
                )
            except OSError as error:
                print(f"master lease: {error}", flush=True)
            time.sleep(LEASE_EVERY)

    def wait_for_etcd(self) -> bool:
        """Wait until etcd answers, as the real one does before it listens; return False after the time limit."""
        limit = time.monotonic() + START_LIMIT
        while not self.etcd_answers():
            if time.monotonic() > limit:
                return False
            time.sleep(0.2)
        return True


def _page(listing: Json, request: Request) -> Json:
    """Return the part of a NodeList that `limit` and `continue` ask for. Other lists come whole."""
    start = int(request.options.get("continue") or 0)
    limit = int(request.options.get("limit") or 0)
    if listing["kind"] != "NodeList" or not limit:
        return listing
    continuation = {"continue": str(start + limit)} if listing["items"][start + limit :] else {}
    return {**listing, "metadata": listing["metadata"] | continuation, "items": listing["items"][start : start + limit]}


def _new_uid() -> str:
    digits = secrets.token_hex(16)
    return f"{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"


def server_context(flags: dict[str, str]) -> ssl.SSLContext:
    """Return a context with the server's certificate; clients may present a certificate of the cluster."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(flags["tls-cert-file"], flags["tls-private-key-file"])
    context.load_verify_locations(flags["client-ca-file"])
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


def parse_flags(argv: list[str]) -> dict[str, str]:
    """Parse arguments like `--name=value`."""
    return dict(word.removeprefix("--").split("=", 1) for word in argv if word.startswith("--") and "=" in word)


def give_up(error: str) -> int:
    """Print the last line of the real one (klog's, on standard error), and return its exit code."""
    stamp = f"{time.strftime('%m%d %H:%M:%S')}.000000 {os.getpid():7}"
    print(f'E{stamp} run.go:74] "command failed" err={json.dumps(error)}', file=sys.stderr, flush=True)
    return 1


def main(argv: list[str]) -> int:
    """Serve until killed; return 1 if there is no certificate, or etcd does not answer in time."""
    if argv == ["--version"]:
        print(f"Kubernetes {KUBERNETES}")
        return 0
    kernel.set_process_name("kube-apiserver")
    server = ApiServer(parse_flags(argv))
    try:
        context = server_context(server.flags)
    except OSError as error:
        return give_up(f"open {server.flags['tls-cert-file']}: {(error.strerror or str(error)).lower()}")
    if not server.wait_for_etcd():
        return give_up("Error creating leases: error creating storage factory: context deadline exceeded")
    threading.Thread(target=server.keep_lease, daemon=True).start()
    server.serving_since = time.monotonic()
    print(f"pid {os.getpid()} serving on port {server.flags['secure-port']}", flush=True)
    everywhere = "::" if ":" in server.flags.get("advertise-address", "") else "0.0.0.0"  # noqa: S104 - like the real one
    address = server.flags.get("bind-address", everywhere)
    serve(address, int(server.flags["secure-port"]), context, server.handle)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
