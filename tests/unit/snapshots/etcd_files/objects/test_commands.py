"""`snapshot extract` and `snapshot diff` on made objects.

In tests/lab/snapshots/test_extracted_objects.py, Kubernetes is the judge.
"""

import base64
import contextlib
import json
import random
import tracemalloc
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest import mock

import pyrage
import pytest
import yaml
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from nacl.secret import SecretBox

from runbook.base.errors import Refused, Unavailable
from runbook.drill import programs
from runbook.operate.view.objects import format_differences
from runbook.snapshots.etcd_files.format import object_names
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.objects.cleaning import MASK
from runbook.snapshots.etcd_files.objects.comparison import DatabaseComparison, find_differences
from runbook.snapshots.etcd_files.objects.decoding import decode
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from tests.support.following import FollowedStore
from tests.support.golden import golden
from tests.support.members import b64, cluster
from tests.support.objects import run_command, run_for_json
from tests.support.snapshot_file import keyspace, opened, snapshot, text
from tests.support.store import FilledStore

DB, PASSWORD, KEY = "secrets/shop/db", "hunter2-hunter2", bytes(range(32))
PLANS = Path(__file__).parents[5] / "plans"


def encode_protobuf(kind: bytes, body: bytes) -> bytes:
    return b"k8s\0" + text(1, text(1, b"v1") + text(2, kind)) + text(2, body)


def build_secret(password: str = PASSWORD, more: bytes = b"") -> bytes:
    pair = text(1, b"password") + text(2, password.encode())
    metadata = text(1, b"db") + text(2, b"") + text(5, b"uid") + text(8, b"\x08\x3c") + text(12, pair)
    return encode_protobuf(b"Secret", text(1, metadata) + text(2, pair) + b"\x28\0" + more)


def build_object(**body: object) -> bytes:
    return json.dumps({"metadata": {}, **body}).encode()


def save_snapshot(*writes: tuple[str, bytes | None], name: str = "a.db") -> Path:
    history = [(number, f"/registry/{key}".encode(), value) for number, (key, value) in enumerate(writes, 2)]
    Path(name).touch(0o600)
    Path(name).write_bytes(snapshot(keyspace(history)))
    return Path(name)


@pytest.fixture(autouse=True)
def _own_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)


def test_the_newest_value_is_decoded_and_stripped() -> None:
    file = save_snapshot(
        (DB, build_secret("old")), (DB, None), (DB, build_secret()), ("secrets/other/db", build_secret("other"))
    )
    found = run_for_json("extract", file, "Secret/shop/db", "--show-secrets")
    metadata = {"name": "db", "annotations": {"password": PASSWORD}}
    body = {"apiVersion": "v1", "kind": "Secret", "data": {"password": b64(PASSWORD)}, "immutable": False}
    assert found["items"] == [{**body, "metadata": metadata}]
    own = {"uid": "uid", "creationTimestamp": "1970-01-01T00:01:00Z", "resourceVersion": "4"}
    assert found["stripped"] == {DB: [f"metadata.{name}" for name in own]}
    assert run_for_json("extract", file, DB, "--raw", "--show-secrets")["items"][0]["metadata"] == metadata | own


@pytest.mark.parametrize("output", ["text", "json"])
@pytest.mark.parametrize(
    "words",
    [
        pytest.param(f"extract a.db {DB}", id="extract of one object"),
        pytest.param("extract a.db -n shop --raw", id="raw extract of a namespace"),
        pytest.param("diff a.db b.db --all", id="diff of everything"),
        pytest.param("diff empty.db a.db", id="diff with added fields"),
    ],
)
def test_a_secret_is_masked_unless_it_is_asked_for(words: str, output: str) -> None:
    for name, value in (("a.db", build_secret()), ("b.db", build_secret("new")), ("empty.db", build_object())):
        save_snapshot((DB, value), name=name)
    command = (*words.split(), f"--output={output}")
    said = run_command(*command, "--log-file=log").output + run_command(*command, "-o", "out", "--log-file=log").output
    assert MASK in said
    for form in (PASSWORD, b64(PASSWORD)):
        assert form not in said + Path("log").read_text()
        assert form in Path("out").read_text()
    assert run_command(*command, "--show-secrets").stdout == Path("out").read_text()
    assert Path("out").stat().st_mode & 0o777 == 0o600


def write_key_config(provider: str, key: bytes) -> str:
    keys = [{"name": "one", "secret": base64.b64encode(key).decode()}]
    file = Path(f"{key[1]}.json")
    file.write_text(json.dumps({"resources": [{"providers": [{provider: {"keys": keys}}, {"identity": {}}]}]}))
    return f"--encryption-config={file}"


def encrypt(provider: str, value: bytes) -> bytes:
    pad = 16 - len(value) % 16
    cbc = Cipher(algorithms.AES(KEY), modes.CBC(bytes(16))).encryptor().update(value + bytes([pad]) * pad)
    gcm = AESGCM(KEY).encrypt(bytes(12), value, f"/registry/{DB}".encode())
    data = {"aescbc": bytes(16) + cbc, "aesgcm": bytes(12) + gcm, "secretbox": bytes(SecretBox(KEY).encrypt(value))}
    return f"k8s:enc:{provider}:v1:one:".encode() + data[provider]


@pytest.mark.parametrize("provider", ["aescbc", "aesgcm", "secretbox"])
def test_an_encrypted_value_is_extracted_and_compared_only_with_the_right_key(provider: str) -> None:
    file = save_snapshot((DB, encrypt(provider, build_secret())))
    plain = save_snapshot((DB, build_secret()), name="b.db")
    wrong, right = write_key_config(provider, bytes(32)), write_key_config(provider, KEY)
    for keys in ((), (wrong,)):
        assert run_for_json("extract", file, DB, *keys, code=3)["reference"] == "object-encrypted"
    assert run_for_json("extract", file, DB, wrong, right)["items"] == run_for_json("extract", plain, DB)["items"]
    assert run_for_json("diff", file, plain)["changed"] == [
        {"object": DB, "fields": [], "unreadable": "object-encrypted"}
    ]
    assert run_for_json("diff", file, plain, right)["changed"] == []


def test_a_namespace_is_ordered_and_has_only_what_is_needed() -> None:
    owned = build_object(metadata={"ownerReferences": [{"controller": True}]}, status={"a": 1})
    names = ("pods/shop/a", "a.io/apps/shop/a", "secrets/shop/a", "events/shop/a", "pods/shop2/shop", "minions/shop")
    others = (("namespaces/shop", build_object()), (DB, b"k8s:enc:kms:v2:vault:x"), ("pods/shop/bare", build_object()))
    words = ("extract", save_snapshot(*((name, owned) for name in names), *others), "-n", "shop")
    assert run_for_json(*words, code=3)["reference"] == "object-needs-kms"
    found = run_for_json(*words, "--skip-unreadable")
    assert list(found["stripped"]) == ["namespaces/shop", "secrets/shop/a", "apps.a.io/shop/a", "pods/shop/bare"]
    assert found["left_out"] == {"pods/shop/a": "controlled", "events/shop/a": "transient", DB: "object-needs-kms"}
    golden(run_command(*words, "--skip-unreadable").output)


def test_the_group_chooses_between_kinds_of_one_name() -> None:
    file = save_snapshot(("services/specs/a/b", build_object(n=1)), ("knative.dev/services/a/b", build_object(n=2)))
    for name, number in (("service/a/b", 1), ("services.knative.dev/a/b", 2), ("/registry/services/specs/a/b", 1)):
        assert [item["n"] for item in run_for_json("extract", file, name)["items"]] == [number]


def test_a_field_of_a_newer_kubernetes_is_never_dropped_silently() -> None:
    file = save_snapshot((DB, build_secret(more=text(99, b"new"))))
    assert run_for_json("extract", file, DB)["unknown_fields"] == {DB: ["#99"]}
    compared = run_for_json("diff", file, save_snapshot((DB, build_secret()), name="b.db"))
    assert compared["changed"][0]["unreadable"] == "object-undecodable"


def test_yaml_is_exact_and_safe_for_a_terminal() -> None:
    data = ["\x1b]52;\a", "a\u202eb", "\x85", " a\n b \n\n", "grün", "1e3", "y"]
    printed = run_command("extract", save_snapshot(("pods/a/b\nkind: \x1b", build_object(data=data))), "-n", "a").stdout
    assert yaml.safe_load(printed) == {"metadata": {}, "data": data}
    assert printed.replace("\n", "").isprintable()
    assert {'"1e3"', '"y"'} < set(printed.split())


@pytest.mark.parametrize(
    "option",
    [
        pytest.param("--output=text", id="as text"),
        pytest.param("--output=json", id="as JSON"),
        pytest.param("-o=out", id="to a file"),
    ],
)
def test_an_unreadable_last_object_leaves_no_part_of_the_result(option: str) -> None:
    readable = ((f"configmaps/a/{number}", build_object(data="intact")) for number in range(200))
    file = save_snapshot(*readable, ("pods/a/cut", build_secret()[:-3]))
    files = set(Path().iterdir())
    assert "intact" not in run_command("extract", file, "-n", "a", option, code=3).stdout
    assert set(Path().iterdir()) == files


@pytest.mark.slow
def test_a_large_result_needs_a_temporary_directory_or_a_file(monkeypatch: pytest.MonkeyPatch) -> None:
    large = "€" * 1_500_000
    words = ("extract", save_snapshot(("configmaps/a/b", build_object(data=large))), "cm")
    assert run_for_json(*words)["items"][0]["data"] == large
    monkeypatch.setenv("TMPDIR", "missing")
    assert run_for_json(*words, code=2)["reference"] == "file-unwritable"
    assert run_for_json(*words, "-o", "out") == {"file": "out"}


@pytest.mark.slow
@pytest.mark.parametrize("output", ["text", "json"])
def test_an_extraction_does_not_keep_its_objects(output: str) -> None:
    def measure_peak(count: int) -> int:
        file = save_snapshot(*((f"configmaps/a/{number}", build_object(data="x" * 100_000)) for number in range(count)))
        Path("out").unlink(missing_ok=True)
        tracemalloc.start()
        try:
            run_command("extract", file, "cm", "-o", "out", f"--output={output}")
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    measure_peak(1)  # imports the command
    assert measure_peak(200) < 1.5 * measure_peak(100)


@pytest.mark.parametrize(
    "form",
    [
        pytest.param("cm/n{}/same", id="full name"),
        pytest.param("cm/same -n n{}", id="name and namespace"),
        pytest.param("/registry/configmaps/n{}/", id="prefix of a key"),
        pytest.param("cm -n n{}", id="kind and namespace"),
    ],
)
def test_a_key_is_not_compared_with_every_name(form: str) -> None:
    file = save_snapshot(*((f"configmaps/n{number}/same", build_object()) for number in range(100)))
    with mock.patch.object(object_names, "matches", wraps=object_names.matches) as matches:
        found = run_for_json("extract", file, *map(form.format, range(50)), "/registry/configmaps/n0/same")
    assert sorted(found["stripped"]) == sorted(f"configmaps/n{number}/same" for number in range(50))
    assert 50 <= matches.call_count < 500


def test_all_missing_names_are_listed_and_the_first_get_a_hint() -> None:
    said = run_for_json(
        "extract", save_snapshot((DB, build_secret())), *(f"{DB}{number}" for number in range(7)), code=3
    )
    golden(said["error"])


def test_differences() -> None:
    a, b = {"name": "a"}, {"name": "b"}
    old = [(f"pods/shop/{name}", build_object()) for name in ("same", "gone", "status")]
    old += [("pods/shop/web", build_object(env=[b], order=[a, b], file="1\n2\n", flag=0))]
    new = [
        ("pods/shop/gone", None),
        ("pods/shop/status", build_object(status=1)),
        ("leases/a/b", build_object()),
        (DB, build_secret()),
        ("pods/shop/web", build_object(env=[a, b], order=[b, a], file="1\n3\n", flag=False)),
    ]
    words = ("diff", save_snapshot(*old), save_snapshot(*old, *new, name="b.db"))
    found, everything = run_for_json(*words), run_for_json(*words, "--all")
    assert found["added"] == [DB]
    assert found["removed"] == ["pods/shop/gone"]
    assert found["unchanged"] == 1
    assert found["ignored"] == 2
    paths = [one["path"] for change in found["changed"] for one in change["fields"]]
    assert paths == ["env[name=a]", "order[0].name", "order[1].name", "file", "flag"]
    assert len(everything["added"]) == 2
    assert len(everything["changed"]) == 2
    assert run_for_json(*words, "pod/shop/gone")["added"] == []
    assert found["kinds"] == {
        "pods": {"removed": 1, "added": 0, "changed": 1},
        "secrets": {"removed": 0, "added": 1, "changed": 0},
    }
    golden(run_command(*words).output)


def test_a_number_that_becomes_a_boolean_is_a_difference_at_any_depth() -> None:
    differences = find_differences({"a": {"b": [1]}}, {"a": {"b": [True]}}, masks=False)
    assert [difference["path"] for difference in differences] == ["a.b[0]"]


def test_differences_of_any_two_sets_of_keys() -> None:
    chance = random.Random(1)  # noqa: S311 - test data
    for _ in range(20):
        a, b = (
            {f"pods/a/{n}": build_object(n=chance.randrange(2)) for n in chance.sample(range(12), chance.randint(1, 9))}
            for _ in "ab"
        )
        found = run_for_json("diff", save_snapshot(*a.items()), save_snapshot(*b.items(), name="b.db"))
        assert found["removed"] == sorted(a.keys() - b)
        assert found["added"] == sorted(b.keys() - a)
        assert [one["object"] for one in found["changed"]] == sorted(key for key in a.keys() & b if a[key] != b[key])
        assert found["unchanged"] == len(a.items() & b.items())


@pytest.mark.slow
def test_a_comparison_keeps_neither_keys_nor_differences() -> None:
    def measure_peak_and_pieces(count: int) -> tuple[int, int]:
        sides = [
            keyspace([(n + 2, b"/registry/pods/a/%d" % n, build_object(n=side)) for n in range(count)]) for side in "ab"
        ]
        with opened(sides[0]) as one, opened(sides[1]) as other:
            databases = [Database(fd, len(data)) for fd, data in zip((one, other), sides, strict=True)]
            tracemalloc.start()
            try:
                indexes = [Index("", database, WantedKeys(), ()) for database in databases]
                pieces = sum(
                    1 for _ in format_differences(DatabaseComparison(*indexes, everything=False, show_secrets=False))
                )
                return tracemalloc.get_traced_memory()[1], pieces
            finally:
                tracemalloc.stop()

    large_peak, large_pieces = measure_peak_and_pieces(1500)
    small_peak, small_pieces = measure_peak_and_pieces(500)
    assert large_pieces > 2 * 1500
    assert small_pieces > 2 * 500
    assert large_peak - small_peak < 1000 * 50


@pytest.mark.parametrize(
    ("words", "found"),
    [
        pytest.param("deploy/web -n shop", ["deployments/shop/web"], id="kind and name with a slash"),
        pytest.param("deploy web -n blog", ["deployments/blog/web"], id="kind and name as two words"),
        pytest.param("deploy", ["deployments/blog/web", "deployments/shop/web"], id="a kind in all namespaces"),
        pytest.param("deploy,cert -n shop", ["certificates.a.io/shop/web", "deployments/shop/web"], id="several kinds"),
        pytest.param("cert/shop/web", ["certificates.a.io/shop/web"], id="short name of a custom resource"),
    ],
)
def test_objects_can_be_named_as_in_kubectl(words: str, found: list[str]) -> None:
    names = {"plural": "certificates", "kind": "Certificate", "shortNames": ["cert"]}
    definition = (
        "apiextensions.k8s.io/customresourcedefinitions/certificates.a.io",
        build_object(spec={"names": names}),
    )
    keys = ("deployments/shop/web", "deployments/blog/web", "a.io/certificates/shop/web")
    file = save_snapshot(definition, *((key, build_object()) for key in keys))
    empty = save_snapshot((DB, build_object()), name="b.db")
    assert sorted(run_for_json("extract", file, *words.split())["stripped"]) == found
    assert sorted(run_for_json("diff", file, empty, *words.split())["removed"]) == found


@pytest.mark.parametrize(
    "words",
    [
        pytest.param("secret/db", id="a name without its namespace"),
        pytest.param("secret/shop/bd", id="a misspelled name"),
        pytest.param("db", id="a name without its kind"),
        pytest.param("secret -n shpo", id="a kind in a misspelled namespace"),
        pytest.param("-n shpo", id="a misspelled namespace"),
        pytest.param("cm secrets -n shop", id="two kinds without a comma"),
    ],
)
def test_what_is_not_found_names_the_nearest(words: str) -> None:
    file = save_snapshot((DB, build_secret()), ("pods/blog/web", build_object()))
    said = run_for_json("extract", file, *words.split(), code=3)
    assert said["reference"] == "object-not-found"
    assert DB in said["error"]
    golden(said["error"])


@pytest.mark.parametrize(
    ("form", "encoding", "code"),
    [
        pytest.param("---\n{}---\n", "utf-8", 0, id="between document markers"),
        pytest.param("{}", "utf-16", 0, id="as PowerShell saves it"),
        pytest.param("{}\t\n\tx: y\n", "utf-8", 2, id="with tabs"),
        pytest.param("a:\xa0b\n{}", "utf-8", 2, id="with a no-break space"),
    ],
)
def test_an_encryption_configuration_as_it_is_saved(form: str, encoding: str, code: int) -> None:
    body = yaml.safe_dump(json.loads(Path(write_key_config("aescbc", KEY).partition("=")[2]).read_text()))
    Path("keys").write_text(form.format(body), encoding)
    found = run_for_json(
        "extract", save_snapshot((DB, encrypt("aescbc", build_secret()))), DB, "--encryption-config=keys", code=code
    )
    assert base64.b64encode(KEY).decode() not in str(found)
    golden(found["error"] if code else found["masked"])


def test_a_time_in_the_url_of_a_store_selects_the_snapshot(tmp_path: Path) -> None:
    shelf, now = FilledStore(tmp_path / "store"), datetime.now(UTC)
    for hours in (1, 50):
        shelf.put(save_snapshot((DB, build_object(hours=hours))).read_bytes(), hours=hours, now=now)
    ahead = f"{now + timedelta(hours=2):%Y-%m-%d %H:%M} UTC"
    for at, hours in (("10m ago", 1), ("2+days+ago", 50), (ahead, 1)):
        done = run_command("extract", f"{shelf.url}?at={at}", DB)
        assert yaml.safe_load(done.stdout)["hours"] == hours
        assert ("warning: at=" in done.stderr) == (at == ahead)
    assert run_command("list", "store/").stdout.split()[:2] == run_command("list", shelf.url).stdout.split()[:2]


@pytest.mark.parametrize(
    "name", [pytest.param("store/", id="with a slash"), pytest.param("store.eu1", id="with a dot")]
)
@pytest.mark.parametrize("plan", [(), ("--plan", PLANS / "ha.yaml")], ids=["alone", "with a plan"])
def test_a_directory_is_a_store_whatever_its_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, plan: tuple[object, ...]
) -> None:
    monkeypatch.setattr("runbook.operate.snapshots.recovered_snapshot.enter_lab", lambda _: None)
    monkeypatch.setattr(
        "runbook.operate.snapshots.recovered_snapshot.open_host_disks", lambda *_, **__: contextlib.nullcontext([])
    )
    shelf = FilledStore(tmp_path / name)
    shelf.put()
    said = run_for_json("extract", f"{tmp_path.as_uri()}/{name}?until=5", DB, *plan, code=3)
    assert said["reference"] == "moment-outside-window"


@pytest.mark.parametrize(
    ("words", "code", "reference"),
    [
        pytest.param("extract a.db", 2, "wrong-usage", id="nothing is selected"),
        pytest.param("extract a.db db", 3, "object-not-found", id="a name without a kind"),
        pytest.param("extract a.db a/b/c/d", 2, "wrong-usage", id="a name with too many parts"),
        pytest.param(f"extract a.db {DB} -n blog", 2, "wrong-usage", id="two namespaces"),
        pytest.param(f"extract a.db {DB} -o yaml", 2, "wrong-usage", id="a format in place of a file"),
        pytest.param(f"extract a.db {DB} -o a.db", 2, "file-exists", id="the output file exists"),
        pytest.param(f"extract a.db {DB} -o no/out", 2, "file-unwritable", id="the output directory is missing"),
        pytest.param(
            f"extract a.db {DB} --encryption-config keys",
            2,
            "encryption-config-invalid",
            id="an invalid encryption configuration",
        ),
        pytest.param(
            f"extract a.db {DB} pod/a/gone -o out", 3, "object-not-found", id="one of the objects was deleted"
        ),
        pytest.param("extract a.db secret/db", 3, "object-not-found", id="a name without a namespace"),
        pytest.param("extract a.db pod/a/cut", 3, "object-undecodable", id="a truncated value"),
        pytest.param("extract a.db pod/a/new", 3, "object-undecodable", id="an unknown kind"),
        pytest.param(f"extract damaged.db {DB}", 3, "snapshot-invalid", id="a damaged snapshot"),
        pytest.param("diff a.db a.db -n shpo", 3, "object-not-found", id="diff of an unknown namespace"),
        pytest.param("diff a.db missing.db", 3, "snapshot-invalid", id="diff with a missing snapshot"),
        pytest.param("diff a.db missing.yaml", 2, "plan-invalid", id="diff with a missing plan"),
        pytest.param(f"extract member://freshest {DB}", 3, "hosts-unknown", id="a member without hosts"),
        pytest.param(f"extract a.db?until=3 {DB}", 3, "hosts-unknown", id="a moment of a file without hosts"),
        pytest.param(f"extract member://freshest?until=soon {DB}", 2, "recovery-url-invalid", id="an invalid moment"),
        pytest.param(
            f"extract member://m9 {DB} --plan {PLANS}/ha.yaml",
            2,
            "recovery-url-invalid",
            id="a member that the restore plan lacks",
        ),
        pytest.param(
            f"extract member://m9 {DB} --plan {PLANS}/backup.yaml",
            2,
            "recovery-url-invalid",
            id="a member that the backup plan lacks",
        ),
        pytest.param(f"extract missing.yaml?until=3 {DB}", 2, "plan-invalid", id="a moment of a missing plan"),
    ],
)
def test_refusals(words: str, code: int, reference: str) -> None:
    odd = (("pods/a/gone", None), ("pods/a/cut", build_secret()[:-3]), ("pods/a/new", encode_protobuf(b"New", b"")))
    file = save_snapshot((DB, build_secret()), ("pods/a/gone", build_object()), *odd)
    Path("damaged.db").write_bytes(file.read_bytes().replace(b"hunter", b"Hunter"))
    Path("keys").write_text(f"secret: {PASSWORD}: [")
    found = run_for_json(*words.split(), code=code)
    assert found["reference"] == reference
    assert found["next"]
    assert not Path("out").exists()
    assert PASSWORD not in str(found)


def test_a_damaged_value_is_refused_or_decoded() -> None:
    chance, refused = random.Random(1), 0  # noqa: S311 - test data
    for _ in range(3000):
        value = bytearray(build_secret())
        value[chance.randrange(len(value))] = chance.randrange(256)
        try:
            json.dumps(decode(bytes(value)).body)
        except Refused:
            refused += 1
    assert 500 < refused < 2500


def test_an_encrypted_snapshot_in_a_store_needs_the_identity_file(tmp_path: Path) -> None:
    shelf, identity = FilledStore(tmp_path / "store"), pyrage.x25519.Identity.generate()
    shelf.put(save_snapshot((DB, build_secret())).read_bytes(), recipients=(str(identity.to_public()),))
    Path("identity").write_text(str(identity))
    words = ("extract", f"{shelf.url}?latest=verified", DB)
    assert run_for_json(*words, code=3)["reference"] == "snapshot-locked"
    assert run_for_json(*words, "--identity-file=identity")["masked"] == [DB]


@pytest.mark.slow
@pytest.mark.parametrize("series", ["3.5", "3.6", "3.7"])
def test_objects_are_extracted_from_the_snapshots_of_a_real_etcd(series: str) -> None:
    try:
        programs.find_etcd(None, series)
    except Unavailable as error:
        pytest.skip(error.message)
    long, value = f"configmaps/shop/{'n' * 253}", "v" * 200_000
    with cluster(1, series) as (member,):
        member.put(f"/registry/{DB}", build_secret().decode())
        member.put(f"/registry/{long}", build_object(data="old").decode())
        before = member.snapshot()
        revision = member.put(f"/registry/{long}", build_object(data=value).decode())
        member.call("kv/compaction", revision=member.delete(f"/registry/{DB}"), physical=True)
        after = member.snapshot()
        member.kill()
        assert run_for_json("extract", before, DB, "--show-secrets")["items"][0]["data"] == {"password": b64(PASSWORD)}
        for file in (after, member.data / "member/snap/db"):
            found = run_for_json("extract", file, "-n", "shop", "--raw")["items"]
            assert found == [{"metadata": {"resourceVersion": str(revision)}, "data": value}]
        assert run_for_json("diff", before, after)["removed"] == [DB]


def test_what_a_controller_makes_is_left_out() -> None:
    def build_owned_by(kind: str) -> bytes:
        return build_object(metadata={"ownerReferences": [{"kind": kind, "controller": True}]})

    controlled = {
        "configmaps/shop/kube-root-ca.crt": build_object(),
        "serviceaccounts/shop/default": build_object(),
        "services/endpoints/shop/web": build_object(),
        "statefulsets/shop/db": build_owned_by("Database"),
        "cilium.io/ciliumendpoints/shop/web-1": build_owned_by("Pod"),
    }
    kept = {
        "services/specs/shop/web": build_object(spec={"selector": {"app": "web"}}),
        "services/specs/shop/outside": build_object(spec={}),
        "services/endpoints/shop/outside": build_object(),
        "services/endpoints/shop/alone": build_object(),
        "configmaps/shop/state": build_owned_by("Database"),
        "serviceaccounts/other/default": build_object(imagePullSecrets=[{"name": "registry"}]),
    }
    file = save_snapshot(*controlled.items(), *kept.items())
    found = run_for_json("extract", file, "-n", "shop")
    names = ["configmaps/shop/kube-root-ca.crt", "serviceaccounts/shop/default", "endpoints/shop/web"]
    names += ["statefulsets/shop/db", "ciliumendpoints.cilium.io/shop/web-1"]
    assert found["left_out"] == dict.fromkeys(names, "controlled")
    assert len(found["items"]) == 5
    assert run_for_json("extract", file, "-n", "other")["left_out"] == {}
    assert len(run_for_json("extract", file, *names)["items"]) == 5
    assert run_for_json("extract", file, "-n", "shop", "--raw")["left_out"] == {}


def build_managed_fields(*names: str) -> dict[str, object]:
    return {"managedFields": [{"fieldsV1": {"f:status": {}}}, {"fieldsV1": {"f:spec": {f"f:{n}": {} for n in names}}}]}


def build_last_applied(text: str) -> dict[str, object]:
    return {"annotations": {"kubectl.kubernetes.io/last-applied-configuration": text}}


@pytest.mark.parametrize(
    ("metadata", "kept"),
    [
        pytest.param({}, [], id="no record of who set it"),
        pytest.param(build_managed_fields("ports"), [], id="only the ports are managed"),
        pytest.param(build_managed_fields("clusterIP"), ["clusterIP"], id="the address is managed"),
        pytest.param(
            build_managed_fields("clusterIP", "clusterIPs"),
            ["clusterIP", "clusterIPs"],
            id="both address fields are managed",
        ),
        pytest.param(
            build_last_applied('{"spec": {"clusterIP": "10.96.0.10"}}'), ["clusterIP"], id="applied with an address"
        ),
        pytest.param(build_last_applied('{"spec": {"clusterIP": ""}}'), [], id="applied with an empty address"),
        pytest.param(build_last_applied("{"), [], id="a malformed annotation"),
    ],
)
def test_only_a_pinned_cluster_ip_stays(metadata: dict[str, object], kept: list[str]) -> None:
    service = build_object(metadata=metadata, spec={"clusterIP": "10.96.0.10", "clusterIPs": ["10.96.0.10"]})
    (item,) = run_for_json("extract", save_snapshot(("services/specs/a/dns", service)), "svc/a/dns")["items"]
    assert list(item["spec"]) == kept


def test_each_bound_claim_has_the_command_that_frees_its_volume() -> None:
    claims = [
        (f"persistentvolumeclaims/shop/{name}", build_object(spec={"volumeName": f"pv-{name}"})) for name in "abc"
    ]
    volumes = [
        (f"persistentvolumes/pv-{name}", build_object(spec={"persistentVolumeReclaimPolicy": policy}))
        for name, policy in (("a", "Retain"), ("b", "Delete"))
    ]
    file = save_snapshot(*claims, *volumes, ("persistentvolumeclaims/shop/unbound", build_object(spec={})))
    found = run_for_json("extract", file, "-n", "shop")["volumes"]
    assert [(v["name"], v["reclaim_policy"]) for v in found] == [("pv-a", "Retain"), ("pv-b", "Delete"), ("pv-c", "")]
    assert run_for_json("extract", file, "pvc/shop/a")["volumes"] == found[:1]
    golden(run_command("extract", file, "pvc/shop/a", "pvc/shop/b").output)


@pytest.mark.slow
def test_an_object_that_only_the_log_has_can_be_extracted(tmp_path: Path) -> None:
    """No snapshot has the ConfigMap: it was created and deleted after the last one."""
    name, key = "configmaps/shop/a", "/registry/configmaps/shop/a"
    with cluster(1) as (member,):
        member.put("/registry/namespaces/shop", build_object().decode())
        site = FollowedStore(tmp_path, [member])
        follower = site.follow()
        first = member.put(key, build_object(data="1").decode())
        member.put(key, build_object(data="2").decode())
        member.delete(key)
        follower.run_round()
        member.kill()
        sources = {member.data: (), f"{member.data.as_uri()}/": (), site.shelf.url: ("--identity-file", "age")}
        for source, more in sources.items():
            before = f"{source}?until=before-delete:{name}"
            assert run_for_json("extract", before, name, *more)["items"][0]["data"] == "2"
            (change,) = run_for_json("diff", f"{source}?until={first}", before, *more)["changed"]
            assert change["fields"] == [{"path": "data", "before": "1", "after": "2"}]
            assert (
                run_for_json("extract", f"{source}?until={first + 99}", name, *more, code=3)["reference"]
                == "moment-outside-window"
            )
        assert run_for_json("diff", before, f"{site.shelf.url}?latest", *more)["removed"] == [name]
