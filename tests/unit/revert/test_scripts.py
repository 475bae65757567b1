"""A look that lists nothing means that the objects are gone. So no script may succeed if one of its programs fails."""

import gzip
import itertools
import json
import shutil
import subprocess

import pytest

from runbook.revert.apply import cluster_objects, rehearsal, undoing
from runbook.revert.apply.work import creation_list, split_for_lanes
from runbook.revert.parcel import parcel
from tests.support.deleted_shop import SHOP, WEB, item_names, make_object, pack_parcel, seen
from tests.support.held_back_objects import held_back


def describe_resource(name, *, short_name, version, is_namespaced, kind):
    """Return a row of `kubectl api-resources`."""
    return f"{name} {short_name} {version} {json.dumps(is_namespaced)} {kind}"


CORE = describe_resource("namespaces", short_name="ns", version="v1", is_namespaced=False, kind="Namespace")
APPS = describe_resource("deployments", short_name="deploy", version="apps/v1", is_namespaced=True, kind="Deployment")


def fake_kubectl(table=CORE, code=0, down="metrics.k8s.io"):
    error = f"error: unable to retrieve the complete list of server APIs: {down}/v1beta1: stale" if code else ""
    return "sh", "-c", f'[ "$0" = get ] || {{ echo "{table}"; echo "{error}" >&2; exit {code}; }}; echo "listed $1"'


def run(script, *words):
    return subprocess.run(["sh", "-c", script, "x", *words], capture_output=True, text=True, check=False)


def make_fail(program, call, counter):
    """Return a shell function that fails at this call of the program."""
    return f'{program}() {{ echo >> {counter}; [ $(wc -l < {counter}) != {call} ] && {shutil.which(program)} "$@"; }}'


@pytest.mark.parametrize("program", ["awk", "sed", "gzip"])
def test_the_look_script_fails_if_any_call_of_a_program_fails(tmp_path, program):
    (tmp_path / "objects.gz").write_bytes(gzip.compress(b"scope\tp\tmeta\tNamespace\t\nend\n"))
    (tmp_path / "created").touch()
    for call in itertools.count(1):
        counter = tmp_path / str(call)
        done = run(make_fail(program, call, counter) + cluster_objects.LOOK, tmp_path, "p", "", *fake_kubectl())
        if len(counter.read_text()) < call:
            break
        assert done.returncode, call
    assert done.returncode == 0
    assert done.stdout.splitlines()[-1] == "listed namespaces.v1."


@pytest.mark.parametrize(
    ("table", "code", "ends"),
    [
        pytest.param(CORE, 1, 0, id="another group is down"),
        pytest.param(APPS, 1, 1, id="the core group is missing"),
        pytest.param(CORE, 137, 137, id="kubectl is killed"),
        pytest.param("", 0, 1, id="an empty list"),
    ],
)
def test_a_partial_list_of_kinds_needs_the_core_group(table, code, ends):
    assert run(cluster_objects.LOOK, "", "", "meta\tNamespace\t", *fake_kubectl(table, code)).returncode == ends


@pytest.mark.parametrize(
    ("scope", "down", "ends"),
    [
        pytest.param("meta\tNamespace", "shop.io", 0, id="its kinds are not wanted"),
        pytest.param("meta\tBook.shop.io,Namespace", "shop.io", 1, id="one of its kinds is wanted"),
        pytest.param("meta\t*", "shop.io", 1, id="all kinds are wanted"),
        pytest.param("meta\t*", "custom.metrics.k8s.io", 0, id="it only serves metrics"),
        pytest.param("optional\t*", "shop.io", 0, id="the list is optional"),
        pytest.param("meta\tNamespace", "", 1, id="the error names no group"),
    ],
)
def test_a_group_that_is_down_is_not_taken_for_empty(scope, down, ends):
    assert run(cluster_objects.LOOK, "", "", f"{scope}\t", *fake_kubectl(CORE, 1, down)).returncode == ends


def test_the_scripts_that_change_objects_fail_if_awk_fails(tmp_path):
    (work := tmp_path / "list").write_text("delete\t/path\t{}\n")
    broken = "awk() { false; }"
    assert run(broken + cluster_objects.CHANGE, work, "true").returncode
    assert run(broken + cluster_objects.CREATE, tmp_path, work, "0", "true").returncode
    assert not run(cluster_objects.CHANGE, work, "true").returncode


@pytest.mark.parametrize("program", ["awk", "cut", "grep", "gzip", "sort", "sync", "uniq"])
def test_no_failed_program_lets_a_creation_succeed_without_its_requests(tmp_path, program):
    (tmp_path / "objects.gz").write_bytes(gzip.compress(b"needs\tstatus\ta\nend\n"))
    (tmp_path / "list").write_text("1\ta\texact\n")
    broken = f"sync() {{ :; }}; {program}() {{ return 126; }}"
    done = run(broken + cluster_objects.CREATE, tmp_path, "list", "0", "sh", "-c", r'printf "a\tuid\n"')
    assert done.returncode or all((tmp_path / name).read_text() for name in ("wanted", "created", "done.status"))


def test_objects_that_cannot_be_read_do_not_count_as_given_to_their_managers(tmp_path):
    (work := tmp_path / "list").write_text("manage\ta\x1f[]\t{}\n")
    late = "sleep() { limit=0; }"
    assert run(late + cluster_objects.CHANGE, work, "sh", "-c", '[ "$0" != get ]').returncode == 1


def test_objects_of_many_shapes_get_their_managers_from_one_kubectl(tmp_path):
    def describe_object(uid, managers):
        body = {"data": {"a": '[{"manager":"runbook"}] \\ & \t'}, "metadata": {"managedFields": managers, "uid": uid}}
        return f"{uid}\t{json.dumps(managers)}\t{json.dumps(body)}\n"

    old = {uid: [{"manager": uid, "fieldsV1": {'k:{"port":80}': {}}}] for uid in "ab"}
    (tmp_path / "live").write_text("".join(describe_object(uid, [{"manager": "runbook"}]) for uid in "abc"))
    words = "\x1f".join(f"{uid}\x1f{json.dumps(managers)}" for uid, managers in old.items())
    (work := tmp_path / "list").write_text(f"manage\t{words}\t{{}}\n")
    fake = f'cd {tmp_path}; cat >"$0"; [ "$0" != get ] || cat live'
    assert run(cluster_objects.CHANGE, work, "sh", "-c", fake).returncode == 0
    assert (tmp_path / "replace").read_text() == "".join(describe_object(*pair).split("\t")[2] for pair in old.items())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("refused", "left_out"),
    [
        pytest.param("nothing", set(), id="nothing is refused"),
        pytest.param("db-0", {"db-0", "db"}, id="a held-back pod is refused"),
    ],
)
def test_a_partial_run_starts_no_workload_without_its_held_back_pods(tmp_path, refused, left_out):
    made = pack_parcel(SHOP, WEB, *held_back())
    (tmp_path / "objects.gz").write_bytes(made)
    (tmp_path / "list").write_text(creation_list(seen(made), partial=True))
    answers = (
        f"{word}\tuid\t{parcel.compact_json(body)}\n" for word, body in parcel.read_bodies(made) if refused not in word
    )
    (tmp_path / "answers").write_text("".join(answers))
    fake = '[ "$0" != create ] || grep -F -f - answers | cut -f 1,2'
    clock = 'sleep() { :; }; cut() { [ "$5" != /proc/uptime ] || { seq 9 >>t; wc -l <t; return; }; command cut "$@"; }'
    assert run(clock + cluster_objects.CREATE, tmp_path, "list", "0", "sh", "-c", fake).returncode == 0
    created = {word.rpartition("/")[2] for word in (tmp_path / "created").read_text().split()}
    assert set(item_names(made)) - created == left_out


@pytest.mark.parametrize(
    ("reason", "code"),
    [
        pytest.param("NotFound", 0, id="already gone"),
        pytest.param("Conflict", 1, id="changed meanwhile"),
        pytest.param("Forbidden", 1, id="not permitted"),
    ],
)
def test_an_object_that_the_garbage_collector_has_taken_is_no_refusal(tmp_path, reason, code):
    (work := tmp_path / "list").write_text("delete\t/path\t{}\n")
    fake = f'echo "Error from server ({reason}): a" >&2; exit 1'
    assert run(cluster_objects.CHANGE, work, "sh", "-c", fake).returncode == code
    assert (reason in (tmp_path / "list.refusals").read_text()) == bool(code)


def test_the_undo_takes_no_held_back_pod_from_a_controller_that_would_replace_it(tmp_path):
    objects = held_back()
    changes = undoing.delete_changes(seen(pack_parcel(SHOP, *objects), own=objects))
    (work := tmp_path / "list").write_text("".join(one.line for one in changes))
    fake = f'case $2 in */db) sleep 0.1 ;; esac; echo "${{2##*/}}" >>{tmp_path}/order'
    assert run(cluster_objects.CHANGE, work, "sh", "-c", fake).returncode == 0
    order = (tmp_path / "order").read_text().split()
    assert order.index("db") < order.index("db-0")


@pytest.mark.parametrize("fate", ["cut", "cut and resumed", "cut and torn", "emptied", "removed", "overtaken"])
def test_the_undo_names_an_object_whose_record_may_be_lost(tmp_path, fate):
    made = pack_parcel(WEB)
    (item,), new = parcel.read_items(made), make_object("Deployment", "web")
    (tmp_path / "objects.gz").write_bytes(made)
    (tmp_path / "rest.work").write_text(creation_list(seen(made), partial=False))
    (record := tmp_path / "created").write_text("earlier\tuid\n")

    def create(sync=":"):
        fake = 'touch asked; [ "$0" != get ] || echo "apps/v1 Deployment shop web <none>"'
        return run(
            f"sync() {{ {sync}; }}" + cluster_objects.CREATE, tmp_path, "rest.work", "0", "sh", "-c", fake
        ).returncode

    if "cut" in fate:
        assert create("[ ! -e asked ] || exit 9") == 9
    if fate not in ("cut", "cut and torn"):
        assert create() == 0
        assert create() == 0, "the script can be repeated"
    if fate in ("emptied", "cut and torn"):
        record.write_text("" if fate == "emptied" else f"{item.script_name}\t{new['metadata']['uid'][:9]}")
    if fate == "removed":
        record.unlink()
    look = run(cluster_objects.LOOK, tmp_path, "undo", "none", *fake_kubectl())
    assert look.returncode == 0

    def look_with(*live):
        return cluster_objects.parse_objects(look.stdout + "".join(f"whole\t{json.dumps(one)}\n" for one in live))

    assert (str(item.id) in undoing.describe_objection(look_with(new))) == (fate != "overtaken")
    assert not undoing.remaining(look_with(new))
    assert undoing.describe_objection(look_with()) == ""
    assert undoing.describe_objection(look_with(WEB)) == ""


@pytest.mark.parametrize("lanes", [pytest.param("1", id="one kubectl"), pytest.param("3", id="several")])
def test_the_feed_script_gives_each_object_to_kubectl_once(lanes):
    objects = [f"object-{number}" for number in range(10)]
    packed = gzip.compress("".join(f"{name}\n" for name in objects).encode())
    words = ["sh", "-c", rehearsal.FEED, "x", lanes, "sh", "-c", "cat"]
    printed = subprocess.run(words, input=packed, capture_output=True, check=True).stdout
    assert sorted(printed.decode().split()) == objects


@pytest.mark.parametrize(
    ("count", "sizes"),
    [
        pytest.param(0, [], id="no object"),
        pytest.param(99, [99], id="too few for a second kubectl"),
        pytest.param(101, [50, 51], id="no single object is left over"),
        pytest.param(400, [50] * 8, id="all lanes have a share"),
        pytest.param(2000, [250] * 8, id="one turn of all lanes"),
        pytest.param(3200, [200] * 16, id="no lane idles in the second turn"),
    ],
)
def test_the_lanes_get_equal_shares_of_all_objects(count, sizes):
    shares = list(split_for_lanes(range(count)))
    assert [len(share) for share in shares] == sizes
    assert list(itertools.chain(*shares)) == list(range(count))


def test_the_change_script_works_on_all_shares_of_one_turn_at_once(tmp_path):
    shares = list(split_for_lanes(range(2000)))
    (work := tmp_path / "list").write_text("".join(f"patch\t{{}}\t{share[0]}\n" for share in shares))
    (begun := tmp_path / "begun").touch()
    meet = f"cat >>{begun}; until [ $(wc -l <{begun}) = {len(shares)} ]; do sleep 0.01; done"
    assert run(cluster_objects.CHANGE, work, "timeout", "30", "sh", "-c", meet).returncode == 0
    assert sorted(map(int, begun.read_text().split())) == [share[0] for share in shares]
