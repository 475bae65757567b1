"""Every form that etcd's and Kubernetes' flags, and YAML, allow for the same settings; and what is named instead."""

import base64
from typing import Any

import pytest
import yaml

from runbook.base.untrusted import from_yaml
from runbook.control_plane.supervisors.flag_table import ETCD_BOOLEANS, ETCD_VALUES
from runbook.control_plane.supervisors.flags import Word, parse_etcd_settings, parse_kubernetes_settings
from runbook.control_plane.supervisors.static_pods import etcd_pod, host_config, pod_manifest
from runbook.control_plane.supervisors.static_pods.manifest_files import describe_other_program, parse_files
from runbook.control_plane.supervisors.static_pods.pod_manifest import expand
from tests.support.container_flags import BOOLEANS_IN_TWO_WORDS, FORMS, SPELLINGS, Pod, command
from tests.support.golden import golden
from tests.support.healthy_cluster import sample

URLS = "m1=https://10.0.1.10:2380,m2=https://10.0.1.11:2380"


def joined() -> Pod:
    """etcd.yaml of the second node, which names both."""
    document: Pod = yaml.safe_load(sample("kubeadm-1.30-etcd-m2.yaml"))
    assert f"--initial-cluster={URLS}" in command(document)
    return document


def reads(pod: pod_manifest.StaticPod) -> dict[str, object]:
    """What every reader takes from a pod."""
    return {
        "program": pod.main.program,
        "name": pod.flag("name"),
        "cluster": host_config.member_config(pod, "/m").initial_cluster,
        "peers": pod.urls("initial-advertise-peer-urls"),
        "clients": pod.urls("advertise-client-urls"),
        "listen": (pod.urls("listen-peer-urls"), pod.urls("listen-client-urls")),
        "data": pod.data_dir,
        "certificate": pod.on_host(pod.flag("cert-file")),
        "token": pod.flag("initial-cluster-token", "none"),
        "image": pod.version,
        "destroys": list(etcd_pod.describe_destructive_settings(pod)),
    }


def usual() -> dict[str, object]:
    found = reads(pod_manifest.parse_manifest(yaml.safe_dump(joined())))
    assert found["cluster"] == {"m1": ("https://10.0.1.10:2380",), "m2": ("https://10.0.1.11:2380",)}
    return found


@pytest.mark.parametrize("form", FORMS)
def test_every_form_of_a_flag_is_read(form: str) -> None:
    document = joined()
    if form in BOOLEANS_IN_TWO_WORDS:
        command(document)[1:] = [w for w in command(document)[1:] if not w.endswith("=true")]
    FORMS[form](document)
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document, width=9999))
    assert reads(pod) == usual()
    assert not pod.main.settings.faults


@pytest.mark.parametrize("spelling", SPELLINGS)
def test_every_spelling_of_a_document_is_read(spelling: str) -> None:
    assert reads(pod_manifest.parse_manifest(SPELLINGS[spelling](joined()))) == usual()


def test_an_unquoted_null_is_no_value_and_a_quoted_null_is_text() -> None:
    pod = with_env(joined(), {"name": "ETCD_FORCE_NEW_CLUSTER", "value": None, "valueFrom": None})
    assert not [
        *etcd_pod.describe_destructive_settings(found := pod_manifest.parse_manifest(yaml.safe_dump(pod))),
        *etcd_pod.describe_unclear_settings(found),
    ]
    assert from_yaml("a: null\nb: 'null'\nc: !!str null\nd: nULL\ne:\n") == {
        "a": None,
        "b": "null",
        "c": "null",
        "d": "nULL",
        "e": None,
    }


FORCE: dict[str, tuple[list[str], dict[str, str], bool]] = {
    "two dashes": (["--force-new-cluster"], {}, True),
    "one dash": (["-force-new-cluster"], {}, True),
    "=true": (["--force-new-cluster=true"], {}, True),
    "=1": (["-force-new-cluster=1"], {}, True),
    "=T": (["-force-new-cluster=T"], {}, True),
    "variable": ([], {"ETCD_FORCE_NEW_CLUSTER": "true"}, True),
    "last counts": (["--force-new-cluster=false", "-force-new-cluster"], {}, True),
    "=false": (["--force-new-cluster=false"], {}, False),
    "=0": (["--force-new-cluster=0"], {}, False),
    "last counts, off": (["--force-new-cluster", "--force-new-cluster=false"], {}, False),
    "variable off": ([], {"ETCD_FORCE_NEW_CLUSTER": "false"}, False),
    "variable empty": ([], {"ETCD_FORCE_NEW_CLUSTER": ""}, False),
    "another program's": ([], {"FORCE_NEW_CLUSTER": "true"}, False),
    "a value": (["--name", "--force-new-cluster"], {}, False),
}


@pytest.mark.parametrize("form", FORCE)
def test_force_new_cluster_is_found_in_every_form(form: str) -> None:
    words, env, on = FORCE[form]
    document = joined()
    command(document).extend(words)
    document["spec"]["containers"][0]["env"] = [{"name": k, "value": v} for k, v in env.items()]
    found = list(etcd_pod.describe_destructive_settings(pod_manifest.parse_manifest(yaml.safe_dump(document))))
    assert bool(found) == on
    assert all("force-new-cluster" in what.lower().replace("_", "-") for what in found)


def names(document: Pod) -> str:
    """What is named of a pod that cannot be known."""
    return "; ".join(etcd_pod.describe_unclear_settings(pod_manifest.parse_manifest(yaml.safe_dump(document))))


def with_env(document: Pod, *env: Pod, **more: Any) -> Pod:
    document["spec"]["containers"][0] |= {"env": list(env), **more}
    return document


FIELD = {"name": "HOST_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}


def flag(document: Pod, *words: str) -> Pod:
    command(document).extend(words)
    return document


@pytest.mark.parametrize(
    ("document", "named"),
    [
        (flag(joined(), "--name=$(NODE_NAME)"), ["--name", "$(NODE_NAME)"]),
        (flag(joined(), "--name", "$(NODE_NAME)"), ["--name", "$(NODE_NAME)"]),
        (
            with_env(flag(joined(), "--initial-advertise-peer-urls=https://$(HOST_IP):2380"), FIELD),
            ["--initial-advertise-peer-urls", "$(HOST_IP)"],
        ),
        (
            with_env(joined(), {**FIELD, "name": "ETCD_INITIAL_CLUSTER_TOKEN"}),
            ["--initial-cluster-token", "ETCD_INITIAL_CLUSTER_TOKEN"],
        ),
        (
            with_env(joined(), FIELD, {"name": "ETCD_FORCE_NEW_CLUSTER", "value": "$(HOST_IP)"}),
            ["ETCD_FORCE_NEW_CLUSTER", "$(HOST_IP)"],
        ),
        (with_env(joined(), envFrom=[{"configMapRef": {"name": "x"}}]), ["envFrom"]),
        (flag(joined(), "--config-file", "/etc/etcd.yml"), ["--config-file", "/etc/etcd.yml"]),
        (flag(joined(), "-config-file=/etc/etcd.yml"), ["-config-file"]),
        (with_env(joined(), {"name": "ETCD_CONFIG_FILE", "value": "/e"}), ["ETCD_CONFIG_FILE"]),
        (flag(joined(), "--discovery=https://discovery.etcd.io/x"), ["--discovery "]),
        (flag(joined(), "-discovery-srv", "example.com"), ["-discovery-srv"]),
        (with_env(joined(), {"name": "ETCD_DISCOVERY_SRV", "value": "x"}), ["ETCD_DISCOVERY_SRV"]),
        (with_env(joined(), {**FIELD, "name": "ETCD_DISCOVERY"}), ["ETCD_DISCOVERY"]),
        (flag(joined(), "stray", "--name=x"), ["'stray'"]),
        (flag(joined(), "--", "--name=x"), ["'--name=x'"]),
        (flag(joined(), "---name=x"), ["'---name=x'"]),
        (flag(joined(), "--name"), ["--name"]),
        (with_env(joined(), {"name": "ETCD_PRE_VOTE", "value": "maybe"}), ["ETCD_PRE_VOTE", "maybe"]),
        (flag(joined(), "--version"), ["--version"]),
    ],
)
def test_what_cannot_be_known_is_named(document: Pod, named: list[str]) -> None:
    said = names(document)
    assert all(word in said for word in named), said
    golden(said)


def test_every_flag_of_a_real_etcd_is_known() -> None:
    """Which of them are boolean decides what the next word is."""
    rows = [line.split()[:2] for line in sample("etcd-flags.txt").splitlines()]
    assert {name for name, kind in rows if kind == "boolean"} <= ETCD_BOOLEANS
    assert {name for name, kind in rows if kind == "value"} <= ETCD_VALUES
    assert not ETCD_BOOLEANS & ETCD_VALUES
    bare = flag(joined(), *(f"--{name}" for name, kind in rows if kind == "boolean"), "--version=false")
    assert not pod_manifest.parse_manifest(yaml.safe_dump(bare)).main.settings.faults


def test_a_manifest_that_is_not_utf_8_is_no_pod() -> None:
    """The kubelet does not read it either."""
    body = sample("kubeadm-1.30-etcd-m2.yaml").encode().replace(b"tier:", b"x: \xff\xfe\n    tier:")
    name, text = (base64.b64encode(part).decode() for part in (b"etcd.yaml", body))
    file = parse_files(f"file {name} {text}\n")["etcd.yaml"]
    assert (file.pod, "UTF-8" in file.why) == (None, True)


def test_the_default_etcd_manifests_of_kubeadm_raise_no_warning() -> None:
    for host in ("m1", "m2"):
        pod = pod_manifest.parse_manifest(sample(f"kubeadm-1.30-etcd-{host}.yaml"))
        assert [
            *etcd_pod.describe_unclear_settings(pod),
            *etcd_pod.describe_destructive_settings(pod),
            *etcd_pod.describe_risky_settings(pod),
        ] == []
    newer = flag(joined(), "--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s")
    newer = with_env(newer, {"name": "GOGC", "value": "50"}, FIELD)
    pod = pod_manifest.parse_manifest(yaml.safe_dump(newer))
    assert [
        *etcd_pod.describe_unclear_settings(pod),
        *etcd_pod.describe_destructive_settings(pod),
        *etcd_pod.describe_risky_settings(pod),
    ] == []


@pytest.mark.parametrize("form", ["--unsafe-no-fsync", "-unsafe-no-fsync=true", "--experimental-unsafe-x=true"])
def test_an_unsafe_flag_that_destroys_no_data_is_only_a_warning(form: str) -> None:
    pod = pod_manifest.parse_manifest(yaml.safe_dump(flag(joined(), form)))
    assert "unsafe" in "".join(etcd_pod.describe_risky_settings(pod))
    assert not [*etcd_pod.describe_destructive_settings(pod)]


def test_a_shell_is_named() -> None:
    document = joined()
    document["spec"]["containers"][0]["command"] = ["/bin/sh", "-c", f"exec {' '.join(command(document))}"]
    document["spec"]["containers"][0]["name"] = "db"
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert "(/bin/sh -c)" in describe_other_program(pod, "etcd")
    golden(describe_other_program(pod, "etcd"))
    assert pod.runs("etcd")


def test_a_data_directory_on_an_unusual_volume_is_resolved_or_described() -> None:
    document = joined()
    document["spec"]["volumes"] = [{"name": "etcd-data", "emptyDir": {}}, {"name": "more", "emptyDir": {}}]
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert pod.data_dir is None
    assert pod.describe_volume_at("/var/lib/etcd").endswith(" etcd-data (emptyDir)")
    document["spec"]["containers"][0]["volumeMounts"].append({"name": "more", "mountPath": "/var/lib/etcd/member"})
    assert "/var/lib/etcd/member" in "".join(
        etcd_pod.describe_destructive_settings(pod_manifest.parse_manifest(yaml.safe_dump(document)))
    )
    document = joined()
    data = next(m for m in document["spec"]["containers"][0]["volumeMounts"] if m["name"] == "etcd-data")
    data["subPathExpr"] = "$(NODE)"
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert pod.data_dir is None
    assert "$(NODE)" in pod.describe_volume_at("/var/lib/etcd")
    with_env(document, {"name": "NODE", "value": "m2"})
    assert pod_manifest.parse_manifest(yaml.safe_dump(document)).data_dir == "/var/lib/etcd/m2"


WIPE = ["sh", "-c", "rm -rf /data/member"]


@pytest.mark.parametrize(
    ("path", "mount", "named"),
    [
        ("/var/lib/etcd", {}, True),
        ("/var/lib/etcd/", {}, True),
        ("/var/lib", {}, True),
        ("/", {}, True),
        ("/var/lib/etcd/member/snap", {}, True),
        ("/var/lib", {"subPath": "etcd"}, True),
        ("/var/lib", {"subPathExpr": "$(WHERE)"}, True),
        ("/var/lib", {"subPath": "etcd-defrag"}, False),
        ("/var/lib/etcd", {"readOnly": True}, False),
        ("/var/lib/etcd", {"readOnly": "yes"}, False),
        ("/var/lib/etcd", {"readOnly": False}, True),
        ("/var/lib/etcd-backup", {}, False),
        ("/etc/kubernetes/pki/etcd", {}, False),
    ],
)
def test_another_container_that_can_write_to_the_data_is_named(path: str, mount: dict[str, Any], named: bool) -> None:
    """An init container may wipe the data at every start; one beside etcd is only warned of."""
    document = joined()
    more: Pod = {"name": "seed", "image": "x", "command": WIPE}
    more["volumeMounts"] = [{"name": "own", "mountPath": "/data", **mount}]
    document["spec"]["volumes"].append({"name": "own", "hostPath": {"path": path}})
    document["spec"]["initContainers"] = [more]
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert (" seed" in "".join(etcd_pod.describe_destructive_settings(pod))) == named
    document["spec"]["containers"].append(document["spec"].pop("initContainers")[0])
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert not [*etcd_pod.describe_destructive_settings(pod)]
    assert (" seed" in "".join(etcd_pod.describe_risky_settings(pod))) == named


@pytest.mark.parametrize(
    ("hooks", "destroys", "weakens"),
    [
        ({"postStart": {"exec": {"command": WIPE}}}, True, False),
        ({"preStop": {"exec": {"command": ["etcdctl", "move-leader"]}}}, False, True),
        (
            {"preStop": {"sleep": {"seconds": 5}}, "postStart": {"httpGet": {"port": 2381}}, "stopSignal": "SIGTERM"},
            False,
            False,
        ),
        ({"postStart": None, "preStop": {}}, False, False),
    ],
)
def test_hooks_that_run_commands_are_named(hooks: dict[str, Any], destroys: bool, weakens: bool) -> None:
    document = joined()
    document["spec"]["containers"][0]["lifecycle"] = hooks
    pod = pod_manifest.parse_manifest(yaml.safe_dump(document))
    assert ("postStart" in "".join(etcd_pod.describe_destructive_settings(pod))) == destroys
    assert ("preStop" in "".join(etcd_pod.describe_risky_settings(pod))) == weakens


def test_an_empty_config_file_flag_counts_as_unset() -> None:
    assert not names(flag(joined(), "--config-file="))
    assert "ETCD_CONFIG_FILE" in names(
        with_env(flag(joined(), "--config-file="), {"name": "ETCD_CONFIG_FILE", "value": "/e"})
    )


def test_variable_references_are_expanded_as_the_kubelet_expands_them() -> None:
    known = {"A": Word("1"), "B": Word("", "valueFrom of B")}
    told = {text: expand(text, known) for text in ("$(A)", "x$(A)$(A)y", "$$(A)", "$(", "$A", "$(B)$(C)", "$", "$$")}
    assert {text: word.text for text, word in told.items()} == {
        "$(A)": "1",
        "x$(A)$(A)y": "x11y",
        "$$(A)": "$(A)",
        "$(": "$(",
        "$A": "$A",
        "$(B)$(C)": "$(B)$(C)",
        "$": "$",
        "$$": "$",
    }
    assert [text for text, word in told.items() if word.unresolved] == ["$(B)$(C)"]


def words(*texts: str) -> list[Word]:
    return [Word(text) for text in texts]


def test_the_flags_of_the_api_server_are_parsed_as_kubernetes_parses_them() -> None:
    it = parse_kubernetes_settings(
        words("--etcd-servers", "https://a:1", "--etcd_servers=https://b:2", "-v", "2", "--allow-privileged"), "x"
    )
    assert it.by_name["etcd-servers"].value == "https://a:1,https://b:2"
    assert it.by_name["allow-privileged"].value == "true"
    assert not it.faults
    assert parse_kubernetes_settings(words("-etcd-servers=https://a:1"), "kube-apiserver").faults
    assert parse_kubernetes_settings(words("stray"), "kube-apiserver").faults
    assert (
        parse_kubernetes_settings(words("--secure-port=1", "--secure-port=2"), "x").by_name["secure-port"].value == "2"
    )


def test_etcds_settings_never_raise() -> None:
    odd = ["", "-", "--", "=", "-=", "--=", "-=x", "--name=", "$(", "$()", "\x00"]
    for a in odd:
        for b in odd:
            parse_etcd_settings(words(a, b), {"ETCD_": Word("x"), "ETCD_NAME": Word("")})
            parse_kubernetes_settings(words(a, b), "x")
