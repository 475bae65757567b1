"""The view counts the objects while a host creates them."""

from types import SimpleNamespace

from runbook.hosts.traffic import UploadProgress
from runbook.operate.view.progress import activity


def test_the_progress_of_objects_is_shown_even_for_a_small_upload(monkeypatch):
    monkeypatch.setattr(
        activity, "active_uploads", lambda: {"m1": UploadProgress(5000, 120, is_on_host=True, counts_objects=True)}
    )
    monkeypatch.setattr(activity, "find_silent_hosts", lambda *_: {})
    assert "120 of 5000" in activity.describe_activity(SimpleNamespace(history=SimpleNamespace(header={})), None)
