"""The page in a real browser: it moves, it fits on a phone, and no text from a host becomes more than text."""

import os
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.wait import WebDriverWait

from runbook.engine.runs.journal import scan
from runbook.operate.view.report.html import TITLES
from runbook.operate.view.status_page.content import OVER
from tests.support import lifelike
from tests.support.journal_chain import append_chained, make_key
from tests.support.page_site import PageSite
from tests.support.report_pages import SOME, journal_with_text
from tests.support.waits import set_waits

CHROMIUM, DRIVER = shutil.which("chromium") or "", shutil.which("chromedriver") or ""
pytestmark = [
    pytest.mark.slow,
    pytest.mark.long,
    pytest.mark.skipif(not (CHROMIUM and DRIVER), reason="needs Debian's packages chromium and chromium-driver"),
]
STILL_DOWN = re.compile(r"\D+ 14:03[\d:.]* UTC")
"""An outage with a beginning and no end."""
SCRIPTS = "profile.managed_default_content_settings.javascript"


@pytest.fixture(scope="module")
def run() -> Iterator[lifelike.ReportedRun]:
    with pytest.MonkeyPatch.context() as patch:
        lifelike.checked(patch)
        yield lifelike.undisturbed_run()


@pytest.fixture
def site(tmp_path: Path, run: lifelike.ReportedRun, monkeypatch: pytest.MonkeyPatch) -> Iterator[PageSite]:
    """A run in its outage."""
    set_waits(monkeypatch, board_poll=0.1)
    site = PageSite(tmp_path, run.lines, run.plan)
    site.grow(next(i for i, line in enumerate(run.lines) if line.get("step") == "StartApiServers"))
    with site.up():
        yield site


Open = Callable[..., webdriver.Chrome]


@pytest.fixture
def open_page(tmp_path: Path) -> Iterator[Open]:
    """Open the URL that is printed, in a new browser."""
    opened: list[webdriver.Chrome] = []

    def open_(site: PageSite, *, scripts: bool = True) -> webdriver.Chrome:
        options = webdriver.ChromeOptions()
        options.binary_location = CHROMIUM
        for argument in ("headless=new", "no-sandbox", "disable-dev-shm-usage", f"user-data-dir={tmp_path}/browser"):
            options.add_argument(f"--{argument}")
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        options.add_experimental_option("prefs", {SCRIPTS: 1 if scripts else 2})
        opened.append(webdriver.Chrome(options, Service(DRIVER)))
        opened[-1].get(site.access.url(site.server.port))
        return opened[-1]

    yield open_
    for browser in opened:
        browser.quit()


def text(browser: webdriver.Chrome, name: str) -> str:
    return browser.find_element(By.ID, name).text


def until(browser: webdriver.Chrome, name: str, part: str) -> None:
    WebDriverWait(browser, 30).until(lambda _: part in text(browser, name), f"{name}: {text(browser, name)}")


def structure(browser: webdriver.Chrome) -> str:
    """The elements with their classes and texts, as the browser has them, without the spaces between them."""
    found = browser.execute_script(
        "return [...document.body.querySelectorAll(':not(script)')].map((e) => [e.tagName, e.className, e.hidden,"
        "e.children.length ? '' : e.textContent])"
    )
    return str(found)


def test_the_page_moves_with_the_run_and_stops_asking_at_its_end(site: PageSite, open_page: Open) -> None:
    browser = open_page(site)
    assert browser.current_url == f"http://localhost:{site.server.port}/"
    assert STILL_DOWN.fullmatch(text(browser, "outage-times"))
    clock = text(browser, "note")
    WebDriverWait(browser, 30).until(lambda _: text(browser, "note") != clock)
    browser.execute_script("document.body.dataset.same = 'page'")
    site.grow()
    until(browser, "state", TITLES["complete"])
    assert text(browser, "outage") == "14.2 s"
    assert browser.title == f"prod-eu1: {TITLES['complete']}"
    assert browser.execute_script("return document.body.dataset.same") == "page", "it was not reloaded"
    until(browser, "note", OVER)
    moved = structure(browser)
    site.server.closing.set()
    site.server.shutdown()
    assert OVER in text(browser, "note"), "the page does not look for the server"
    log = browser.execute("getLog", {"type": "browser"})["value"]
    assert log == [], "such as violations of the policy"
    assert TITLES["complete"] in moved


def test_the_script_makes_the_same_page_as_the_server(site: PageSite, open_page: Open) -> None:
    browser = open_page(site)
    site.grow()
    until(browser, "note", OVER)
    moved = structure(browser)
    browser.refresh()
    assert structure(browser) == moved


def test_a_lost_connection_is_visible(site: PageSite, open_page: Open) -> None:
    browser = open_page(site)
    until(browser, "note", " UTC")
    site.server.server_close()
    until(browser, "note", "Not connected")
    assert STILL_DOWN.fullmatch(text(browser, "outage-times")), "the last state stays"


def test_without_a_script_the_page_shows_the_last_state_and_is_reloaded(site: PageSite, open_page: Open) -> None:
    browser = open_page(site, scripts=False)
    assert STILL_DOWN.fullmatch(text(browser, "outage-times"))
    site.grow()
    until(browser, "state", TITLES["complete"])


@pytest.mark.parametrize("width", [320, 390, 1280])
@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_the_page_fits_and_has_the_colours_of_the_device(
    site: PageSite, open_page: Open, width: int, scheme: str, tmp_path: Path
) -> None:
    browser = open_page(site)
    size = {"width": width, "height": 844, "deviceScaleFactor": 1, "mobile": width < 800}
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
    media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", media)
    assert browser.execute_script("return document.documentElement.scrollWidth") <= width
    colour = browser.execute_script("return getComputedStyle(document.body).backgroundColor")
    assert colour == {"light": "rgb(255, 255, 255)", "dark": "rgb(13, 17, 23)"}[scheme]
    assert browser.find_element(By.ID, "outage").rect["y"] < 844, "the clock is on the first screen"
    if folder := os.environ.get("RUNBOOK_SCREENSHOTS"):  # to be looked at
        height = browser.execute_script("return document.documentElement.scrollHeight")
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {**size, "height": height})
        browser.save_screenshot(f"{folder}/{width}-{scheme}.png")


def test_no_text_becomes_an_element_in_the_browser(tmp_path: Path, open_page: Open) -> None:
    hostile = "".join(SOME) + "<img src=x onerror=alert(1)>"
    plain = (
        {name: value for name, value in line.items() if name not in ("seq", "prev")}
        for line in journal_with_text(hostile)
    )
    site = PageSite(tmp_path, scan(append_chained(make_key(), *plain))[0])
    site.grow(1)
    with site.up():
        browser = open_page(site)
        elements = "return document.querySelectorAll('img, script:not(:last-child), b > *, li * *').length"
        site.grow()
        until(browser, "state", "Halted")
        assert hostile in text(browser, "plan")
        assert hostile in text(browser, "messages")
        assert browser.execute_script(elements) == 0
