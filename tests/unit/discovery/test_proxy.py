"""`--kubeconfig` takes the proxy that kubectl takes."""

import json
import ssl
import threading
from base64 import b64encode
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from runbook.discovery.kubeconfig import find_control_planes
from runbook.discovery.proxy import from_environment
from runbook.lab.pki import SERVER, Authority

NODE = {"metadata": {"name": "cp1", "labels": {"node-role.kubernetes.io/control-plane": ""}}}


@pytest.mark.parametrize(
    ("rules", "direct", "proxied"),
    [
        ("", "localhost 127.0.0.2 ::1", "api api. 10.0.0.1"),
        ("x,*", "api 10.0.0.1", ""),
        ("10.0.0.7/8, fd00::/8", "10.1.2.3 fd00::1", "11.0.0.1 fe00::1 api"),
        ("10.0.0.1:6443,10.0.0.2:443,[fd00::1]:6443,fd00:0::2", "10.0.0.1 fd00::1 fd00::2", "10.0.0.2"),
        ("A.test,b.test:443,c.test:6443", "a.test x.a.test c.test", "xa.test b.test"),
        (".a.test,*.b.test", "x.a.test x.b.test", "a.test b.test"),
    ],
)
def test_no_proxy_rules_exempt_the_matching_hosts(rules, direct, proxied):
    env = {"HTTPS_PROXY": "squid:3128", "https_proxy": "other", "NO_PROXY": "", "no_proxy": rules}
    wanted = dict.fromkeys(direct.split(), "") | dict.fromkeys(proxied.split(), "http://squid:3128")
    assert {host: from_environment(host, 6443, env) for host in wanted} == wanted


@pytest.fixture
def proxy(tmp_path):
    """The address of a proxy that wants a password, and plays the API server in the tunnel."""
    authority, tls = Authority("ca"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (tmp_path / "ca.crt").write_bytes(authority.crt)
    (tmp_path / "pair").write_bytes(b"".join(authority.issue("api", [SERVER], sans=["api.invalid"])))
    tls.load_cert_chain(tmp_path / "pair")

    class Handler(BaseHTTPRequestHandler):
        def do_CONNECT(self):
            login = f"Basic {b64encode(b'me:hunter2@').decode()}"
            allowed = (self.path, self.headers["Proxy-Authorization"]) == ("api.invalid:6443", login)
            self.send_response(200 if allowed else 407)
            self.end_headers()
            if allowed:
                with tls.wrap_socket(self.connection, server_side=True) as tunnel:
                    Handler(tunnel, self.client_address, self.server)

        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"kind": "NodeList", "items": [NODE]}).encode())

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize(
    ("own", "variable", "host", "told"),
    [
        ("", "me:hunter2%40@{}", "cp1", "cp1"),
        ("http://me:hunter2%40@{}", "{}", "cp1", "cp1"),
        ("", "http://me:hunter2@{}", "api.invalid", "407"),
        ("", "http://me:hunter2/@{}", "api.invalid", "HTTPS_PROXY"),
    ],
)
def test_the_nodes_come_through_the_proxy(tmp_path, monkeypatch, proxy, own, variable, host, told):
    monkeypatch.setenv("HTTPS_PROXY", variable.format(proxy))
    monkeypatch.setenv("NO_PROXY", "*" if own else "other")
    cluster = {"server": "https://api.invalid:6443", "certificate-authority": "ca.crt", "proxy-url": own.format(proxy)}
    config = {"contexts": [{"name": "a", "context": {"cluster": "a"}}], "clusters": [{"name": "a", "cluster": cluster}]}
    (tmp_path / "config").write_text(json.dumps(config))
    said = []
    assert find_control_planes(tmp_path / "config", said.append) == [host]
    assert (told in said[0], "hunter2" in said[0]) == (True, False)
