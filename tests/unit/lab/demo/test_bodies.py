"""The API server's stand-in reads what `kubectl create` 1.34.3 has sent."""

import base64

import pytest

from runbook.lab.guest import bodies

NAMESPACE = "azhzAAoPCgJ2MRIJTmFtZXNwYWNlEhwKFAoEc2hvcBIAGgAiACoAMgA4AEIAEgAaAgoAGgAiAA=="
CONFIG_MAP = "azhzAAoPCgJ2MRIJQ29uZmlnTWFwEiYKGgoGcHJpY2VzEgAaBHNob3AiACoAMgA4AEIAEggKA3RlYRIBMxoAIgA="
SECRET = "azhzAAoMCgJ2MRIGU2VjcmV0EisKGQoFbG9naW4SABoEc2hvcCIAKgAyADgAQgASCQoEd29yZBIBeBoDb3duGgAiAA=="


@pytest.mark.parametrize(
    ("sent", "wanted"),
    [
        (NAMESPACE, {"kind": "Namespace", "metadata": {"name": "shop"}}),
        (CONFIG_MAP, {"metadata": {"name": "prices", "namespace": "shop"}, "data": {"tea": "3"}}),
        (SECRET, {"kind": "Secret", "type": "own", "data": {"word": "eA=="}}),
    ],
    ids=["namespace", "configmap", "secret"],
)
def test_a_protobuf_request_body_is_parsed(sent, wanted):
    body = base64.b64decode(sent)
    assert body.startswith(bodies.MAGIC)
    assert wanted.items() <= bodies.parse(body).items()
