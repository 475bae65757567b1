"""The objects that an undelete leaves to their controllers."""

from tests.support.deleted_shop import make_object

READY = {"conditions": [{"type": "Ready", "status": "True"}]}
HASH = "controller-revision-hash"


def pod(name, owner, version="", status=READY, **meta):
    return make_object("Pod", name, {"labels": {HASH: version}, **meta}, owner, status=status)


def held_back():
    spec = {"replicas": 3, "updateStrategy": {"rollingUpdate": {"partition": 2}}}
    spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    status = {"currentRevision": "old", "updateRevision": "new", "replicas": 3, "updatedReplicas": 1}
    db = make_object("StatefulSet", "db", spec=spec, status=status)
    template = {"metadata": {"labels": {}}, "spec": {"containers": [{"image": "old"}]}}
    revision = make_object("ControllerRevision", "old", owner=db, data={"spec": {"template": template}})
    return db, revision, pod("db-0", db, "old"), pod("db-2", db, "new")
